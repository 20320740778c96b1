import { FileError } from '../api/errors'

/**
 * Reads a text file in chunks, so that its size is not limited by memory.
 * It is UTF-8, unless it begins with the byte order mark of UTF-16.
 * @param onProgress Called with the number of bytes read.
 * @throws FileError The text is not UTF-8, or the file cannot be read.
 */
export async function* readText(file: Blob, onProgress?: (bytes: number) => void): AsyncGenerator<string> {
  const reader = file.stream().getReader()
  let bytes = 0
  try {
    const mark = new Uint8Array(await file.slice(0, 2).arrayBuffer()).join()
    const decoder = new TextDecoder(mark === '255,254' ? 'utf-16le' : mark === '254,255' ? 'utf-16be' : 'utf-8', { fatal: true })
    for (;;) {
      const { value, done } = await reader.read()
      yield decoder.decode(value, { stream: !done })
      if (done) {
        return
      }

      bytes += value.length
      onProgress?.(bytes)
    }
  } catch (error) {
    throw error instanceof TypeError
      ? new FileError('Not a UTF-8 file', 'The file contains characters in another encoding. Save it as UTF-8, and import it again.')
      : error instanceof DOMException && error.name !== 'AbortError'
        ? new FileError('Cannot read the file', `The browser reported: ${error.message}`)
        : error
  } finally {
    await reader.cancel()
  }
}
