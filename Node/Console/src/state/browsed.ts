import { onSignOut } from './session'

let browsed: string | undefined

onSignOut(() => (browsed = undefined))

/** Remembers the database that the Data page shows, so that the SQL page can continue with it. */
export function rememberBrowsedDatabase(name: string | undefined): void {
  browsed = name
}

/** Returns the remembered database only once, so that it does not override what the user chooses afterwards. */
export function takeBrowsedDatabase(): string | undefined {
  const name = browsed
  browsed = undefined
  return name
}
