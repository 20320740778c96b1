import { longTimeoutMs } from '../api/connection'
import { useConnection, useMasterOrigin } from './cluster'
import { reloadSchema } from './schema'

/** Returns a function that sends statements to the master as one transaction, and then updates the lists of tables. */
export function useSchemaChange(database: string): (statements: readonly string[]) => Promise<void> {
  const connection = useConnection()
  const master = useMasterOrigin()
  return async statements => {
    await connection.write(
      { command: 'exec', database, transaction: statements.map(query => ({ query })), timeout_ms: longTimeoutMs },
      { ...(master !== null && { base: master }), isLong: true },
    )
    reloadSchema()
  }
}
