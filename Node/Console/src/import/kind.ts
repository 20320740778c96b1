/** What a file can be imported as. */
export type FileKind = 'sqlite' | 'sql' | 'csv' | 'backup' | 'encrypted'

const sqliteHeader = 'SQLite format 3\0'
const encryptedHeader = 'DistDb encrypted'
const tarMagic = 'ustar\0'
const tarMagicAt = 257

/** Recognizes a file by its first bytes, or else by its name. */
export async function kindOf(file: File): Promise<FileKind> {
  const begin = await file.slice(0, sqliteHeader.length).text()
  if (begin === encryptedHeader) {
    return 'encrypted'
  }

  if (begin !== sqliteHeader && (await file.slice(tarMagicAt, tarMagicAt + tarMagic.length).text()) === tarMagic) {
    return 'backup'
  }

  return begin === sqliteHeader ? 'sqlite' : /\.sql$/i.test(file.name) ? 'sql' : 'csv'
}

/** Whether a SQLite file is in WAL mode, so that its newest rows may be in another file. */
export async function isInWalMode(file: File): Promise<boolean> {
  const readVersionAt = 19
  return new Uint8Array(await file.slice(readVersionAt, readVersionAt + 1).arrayBuffer())[0] === 2
}

/** A name for a database or table, from the name of a file: `Sales 2024.csv` becomes `sales_2024`. */
export function nameFrom({ name }: File): string {
  const base = name.replace(/\.[^.]*$/, '').toLowerCase()
  return base.replace(/[^\p{L}\p{N}]+/gu, '_').replace(/^_+|_+$/g, '').slice(0, 64) || 'imported'
}
