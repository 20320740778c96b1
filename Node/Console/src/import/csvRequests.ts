import type { Connection } from '../api/connection'
import { FileError, UnreachableError } from '../api/errors'
import type { ImportAnswer, ImportProgress } from '../api/types'
import { withLastingId } from '../api/writeIds'
import type { OnProgress } from './ImportForm'

/** Each change of an option uploads the file again, so the preview of a larger one uses only its beginning. */
const previewBytes = 4 << 20

const pollMs = 500

const stageTitles: Record<ImportProgress['stage'], string> = { checking: 'Checking', replicating: 'Replicating', inserting: 'Inserting' }

/** True if the preview sees the whole file, so that its errors and its number of rows are those of the import. */
export function isPreviewedWhole(file: Blob): boolean {
  return file.size <= previewBytes
}

/** Asks a node how it would import a file. `path` contains the table and the options. */
export async function previewCsv(connection: Connection, path: string, file: Blob, signal: AbortSignal): Promise<ImportAnswer> {
  const sample = isPreviewedWhole(file) ? file : await firstLinesOf(file)
  return connection.request<ImportAnswer>(`${path}&preview=true`, { method: 'POST', file: sample, signal })
}

/** Imports a file, and reports the upload and then the stages of the node. */
export function importCsv(
  connection: Connection,
  base: string,
  path: string,
  file: File,
  onProgress: OnProgress,
  signal: AbortSignal,
): Promise<ImportAnswer> {
  return withLastingId(JSON.stringify([path, file.name, file.size, file.lastModified]), async key => {
    const poll = setInterval(() => {
      connection.request<ImportProgress>(`/imports/${key}`, { base, signal }).then(
        ({ stage, bytes }) => onProgress(bytes ?? null, stageTitles[stage]),
        // The node knows the import only after the upload, and the import's own request reports any failure.
        () => undefined,
      )
    }, pollMs)
    try {
      const options = { method: 'POST', base, file, key, onProgress, signal, isLong: true } as const
      return await connection.request<ImportAnswer>(`${path}&forward=true`, options)
    } catch (error) {
      const advice = 'The table has either all rows of the file or none. Import the file again here; no row will be added twice.'
      throw error instanceof UnreachableError ? new FileError('Import interrupted', `${error.message} ${advice}`) : error
    } finally {
      clearInterval(poll)
    }
  })
}

async function firstLinesOf(file: Blob): Promise<Blob> {
  const bytes = new Uint8Array(await file.slice(0, previewBytes).arrayBuffer())
  const end = bytes.findLastIndex(byte => byte === 0x0a || byte === 0x0d) + 1
  // In little-endian UTF-16, a zero byte completes the line break.
  return file.slice(0, end === 0 ? previewBytes : end + (end % 2 === 1 && bytes[end] === 0 ? 1 : 0))
}
