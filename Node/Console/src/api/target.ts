// Saves files that may be too large for memory.
import { FileError } from './errors'
import { download } from '../download'

/** A file that is written in chunks and appears only when it is complete. */
export interface Target {
  /** Starts the file, or restarts it without content. `name` is the file name suggested by the node, if any. */
  begin(name: string | null, type: string): Promise<void>
  write(piece: Uint8Array<ArrayBuffer>): Promise<void>
  /** Completes the file and returns its name. */
  finish(): Promise<string>
  /** Deletes what was written. */
  discard(): Promise<void>
}

// Not in TypeScript's library, because only some browsers support it, and only on pages from localhost or over TLS.
interface Picker {
  showSaveFilePicker?: (options: { suggestedName: string }) => Promise<FileHandle>
}

type FileHandle = FileSystemFileHandle & { remove?: () => Promise<void> }

const picker = window as Picker

/** True if this browser writes downloads to disk as they arrive; otherwise it keeps them in memory until they are complete. */
export const writesAtOnce = picker.showSaveFilePicker !== undefined

/** Lets the user choose the file, if the browser supports it. Call it in a click handler. Returns null if the user cancels. */
export async function chooseTarget(suggestedName: string): Promise<Target | null> {
  if (!picker.showSaveFilePicker) {
    return new HeldTarget(suggestedName)
  }

  try {
    return new DiskTarget(await picker.showSaveFilePicker({ suggestedName }))
  } catch (error) {
    if (error instanceof DOMException && error.name === 'AbortError') {
      return null
    }

    throw notWritten(error)
  }
}

/** Written to a temporary file as the data arrives. */
class DiskTarget implements Target {
  #stream: FileSystemWritableFileStream | null = null

  constructor(private readonly handle: FileHandle) {}

  async begin(): Promise<void> {
    await this.#abort()
    this.#stream = await this.handle.createWritable().catch(rethrow)
  }

  async write(piece: Uint8Array<ArrayBuffer>): Promise<void> {
    await this.#stream!.write(piece).catch(rethrow)
  }

  async finish(): Promise<string> {
    await this.#stream!.close().catch(rethrow)
    return this.handle.name
  }

  async discard(): Promise<void> {
    await this.#abort()
    // The browser created an empty file when the user chose its name.
    if (this.handle.remove && (await this.handle.getFile()).size === 0) {
      await this.handle.remove()
    }
  }

  async #abort(): Promise<void> {
    // Aborting fails if the stream is already broken, but then nothing is kept either.
    await this.#stream?.abort().catch(() => undefined)
    this.#stream = null
  }
}

/** Chunks of this size are turned into Blobs, which browsers can move from memory to disk. */
const blobBytes = 8 << 20

/** Kept by the browser until it is complete, and then saved. */
class HeldTarget implements Target {
  #name: string
  #type = ''
  #blobs: Blob[] = []
  #pieces: Uint8Array<ArrayBuffer>[] = []
  #bytes = 0

  constructor(suggestedName: string) {
    this.#name = suggestedName
  }

  async begin(name: string | null, type: string): Promise<void> {
    this.#name = name ?? this.#name
    this.#type = type
    await this.discard()
  }

  write(piece: Uint8Array<ArrayBuffer>): Promise<void> {
    this.#pieces.push(piece)
    this.#bytes += piece.length
    if (this.#bytes >= blobBytes) {
      this.#gather()
    }

    return Promise.resolve()
  }

  finish(): Promise<string> {
    this.#gather()
    download(this.#name, new Blob(this.#blobs, { type: this.#type }))
    return Promise.resolve(this.#name)
  }

  discard(): Promise<void> {
    this.#gather()
    this.#blobs = []
    return Promise.resolve()
  }

  #gather(): void {
    this.#blobs.push(new Blob(this.#pieces))
    this.#pieces = []
    this.#bytes = 0
  }
}

function rethrow(error: unknown): never {
  throw notWritten(error)
}

function notWritten(error: unknown): FileError {
  const why = error instanceof Error ? error.message : String(error)
  return new FileError(
    'Cannot write the file',
    `The browser reported: ${why} Choose another directory or free disk space, then download the file again.`,
  )
}
