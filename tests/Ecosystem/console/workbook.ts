import { readFileSync } from 'node:fs'
import { constants, inflateRawSync } from 'node:zlib'

/** The texts and numbers on the first sheet of an .xlsx file, row by row. */
export function cellsOf(path: string): (string | number)[] {
  const [file, name] = [readFileSync(path), 'xl/worksheets/sheet1.xml']
  // In a ZIP archive, an entry's name follows the length of its extra field, and precedes that field and the data.
  const at = file.indexOf(name)
  const xml = inflateRawSync(file.subarray(at + name.length + file.readUInt16LE(at - 2)), { finishFlush: constants.Z_SYNC_FLUSH })
  return [...xml.toString().matchAll(/<(t|v)\b[^>]*>([^<]*)/g)].map(([, tag, text]) => (tag === 'v' ? Number(text) : text!))
}
