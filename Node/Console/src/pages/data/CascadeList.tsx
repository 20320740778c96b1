import { List, Text } from '@mantine/core'
import { useEffect, useState } from 'react'
import { describe } from '../../api/errors'
import { useConnection } from '../../state/cluster'
import { idOf, type RowPlace } from '../../state/edits'
import { cascadesOf } from './cascades'

/** Lists what the deletion of rows of one database does to other rows. */
export function CascadeList({ rows }: { rows: readonly RowPlace[] }) {
  const connection = useConnection()
  const [effects, setEffects] = useState<readonly string[] | null>(null)
  const ids = rows.map(idOf).join()
  useEffect(() => {
    const abort = new AbortController()
    setEffects(null)
    void cascadesOf(connection, rows, abort.signal)
      .catch((error: unknown) => [`Other rows may be affected, but they could not be counted: ${describe(error).detail}`])
      .then(found => !abort.signal.aborted && setEffects(found))
    return () => abort.abort()
    // `ids` identifies the rows.
  }, [connection, ids])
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
