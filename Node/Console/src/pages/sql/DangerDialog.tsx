import { Stack, Text } from '@mantine/core'
import { useEffect, useState } from 'react'
import { describe } from '../../api/errors'
import { ownQuery } from '../../api/queryRows'
import type { RowsAnswer } from '../../api/types'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { rowsText } from '../../format'
import { useConnection } from '../../state/cluster'
import { CascadeList } from '../data/CascadeList'
import { allRowsOf } from '../data/editing'
import type { Danger } from './dangers'
import type { Target } from './run'

interface DangerDialogProps {
  dangers: readonly Danger[]
  target: Target
  onConfirm: () => void
  onClose: () => void
}

/** Shows how many rows statements would change or delete, and asks for confirmation. */
export function DangerDialog({ dangers, target, onConfirm, onClose }: DangerDialogProps) {
  const connection = useConnection()
  const [effects, setEffects] = useState<readonly string[] | null>(null)
  useEffect(() => {
    const abort = new AbortController()
    const effectOf = async ({ effect, database, countQuery, isUpperLimit }: Danger) => {
      if (effect === null) {
        return 'No rows are affected.'
      }

      try {
        const { rows } = await connection.request<RowsAnswer>('/query', {
          method: 'POST',
          body: {
            command: 'query',
            query: ownQuery(countQuery),
            database: database ?? target.database,
            consistency: target.consistency,
          },
          signal: abort.signal,
          ...(target.base !== null && { base: target.base }),
        })
        return `${isUpperLimit ? 'Up to ' : ''}${rowsText(Number(rows[0]![0]))} ${effect}.`
      } catch (error) {
        return `The affected rows could not be counted: ${describe(error).detail}`
      }
    }
    void Promise.all(dangers.map(effectOf)).then(all => !abort.signal.aborted && setEffects(all))
    return () => abort.abort()
  }, [connection, dangers, target])
  return (
    <ConfirmDialog
      title={dangers.length === 1 ? 'Run this statement?' : `Run these ${dangers.length} statements?`}
      action="Run"
      isDangerous
      isComplete={effects !== null}
      onConfirm={() => Promise.resolve(onConfirm())}
      onClose={onClose}
    >
      <Stack gap="sm">
        {dangers.map(({ text, emptied, dropsDatabase }, i) => (
          <div key={i}>
            <Text size="sm" className="mono" lineClamp={4}>
              {text}
            </Text>
            <Text size="sm" fw={600} role="status">
              {effects?.[i] ?? 'Counting the affected rows…'}
            </Text>
            {dropsDatabase && <Text size="sm">Tokens that are only for this database are revoked.</Text>}
            {emptied !== undefined && <CascadeList database={target.database} rows={allRowsOf(emptied)} />}
          </div>
        ))}
        <Text size="sm" c="dimmed">
          This applies to all nodes and cannot be undone.
        </Text>
      </Stack>
    </ConfirmDialog>
  )
}
