import { List, Text } from '@mantine/core'
import { useEffect, useState } from 'react'
import { describe } from '../../api/errors'
import { toJson } from '../../api/json'
import { useConnection } from '../../state/cluster'
import { cascadesOf } from './cascades'
import type { ChosenRows } from './editing'

/** Lists what the deletion of rows of one database does to other rows. */
export function CascadeList({ database, rows }: { database: string; rows: readonly ChosenRows[] }) {
  const connection = useConnection()
  const [effects, setEffects] = useState<readonly string[] | null>(null)
  const json = toJson(rows)
  useEffect(() => {
    const abort = new AbortController()
    setEffects(null)
    void cascadesOf(connection, database, rows, abort.signal)
      .catch((error: unknown) => [`Other rows may be affected, but they could not be counted: ${describe(error).detail}`])
      .then(found => !abort.signal.aborted && setEffects(found))
    return () => abort.abort()
    // `json` contains all of `rows`.
  }, [connection, database, json])
  return (
    <div role="status">
      {effects === null || effects.length === 0 ? (
        <Text size="sm" c="dimmed" mt={6}>
          {effects === null ? 'Counting the affected rows…' : 'No other rows are affected.'}
        </Text>
      ) : (
        <List size="sm" fw={600} mt={6}>
          {effects.map(effect => (
            <List.Item key={effect}>{effect}</List.Item>
          ))}
        </List>
      )}
    </div>
  )
}
