import { Button, Group, Modal, Stack, Table, Text } from '@mantine/core'
import type { Database } from '../../api/types'
import { CellValue } from '../../components/grid/GridCell'
import { pendingEdits, type RowEdit } from '../../state/edits'
import { CascadeList } from './CascadeList'
import { chosenByKeys, describeKey } from './editing'

interface ReviewDialogProps {
  edits: readonly RowEdit[]
  databases: readonly Database[]
  onClose: () => void
}

/** Shows all unsaved changes. Those of a single row can be discarded, for example after a conflict. */
export function ReviewDialog({ edits, databases, onClose }: ReviewDialogProps) {
  const deleted = edits.filter(edit => edit.isDeleted)
  return (
    <Modal opened onClose={onClose} title="Unsaved changes" size="lg" closeButtonProps={{ 'aria-label': 'Close' }}>
      <Stack gap="lg">
        {[...new Set(deleted.map(edit => edit.database))].map(database => (
          <div key={database}>
            <Text size="sm">Effects of the deletions in {database}:</Text>
            <CascadeList database={database} rows={chosenByKeys(deleted.filter(edit => edit.database === database))} />
          </div>
        ))}
        {edits.map(({ database, table, key, before, after, isDeleted }) => {
          const columns = databases.find(d => d.name === database)?.tables.find(t => t.name === table)?.columns
          const row = `${table}, ${describeKey(key)}`
          return (
            <div key={`${database} ${row}`}>
              <Group justify="space-between" gap="xs" wrap="nowrap">
                <Text size="sm" fw={600}>
                  {isDeleted ? `Delete ${row}` : row}
                </Text>
                <Button
                  variant="default"
                  size="compact-xs"
                  style={{ flex: 'none' }}
                  aria-label={`Discard changes to ${row}`}
                  onClick={() => {
                    pendingEdits.discard([{ database, table, key }])
                    if (edits.length === 1) {
                      onClose()
                    }
                  }}
                >
                  Discard
                </Button>
              </Group>
              <Table layout="fixed" className="data-changes">
                <Table.Thead>
                  <Table.Tr>
                    <Table.Th>Column</Table.Th>
                    <Table.Th>Before</Table.Th>
                    {!isDeleted && <Table.Th>After</Table.Th>}
                  </Table.Tr>
                </Table.Thead>
                <Table.Tbody>
                  {Object.entries(isDeleted ? before : after).map(([name, value]) => {
                    const type = columns?.find(c => c.name === name)?.type ?? null
                    return (
                      <Table.Tr key={name}>
                        <Table.Td>{name}</Table.Td>
                        <Table.Td className="mono">
                          <CellValue value={before[name] ?? null} type={type} />
                        </Table.Td>
                        {!isDeleted && (
                          <Table.Td className="mono">
                            <CellValue value={value} type={type} />
                          </Table.Td>
                        )}
                      </Table.Tr>
                    )
                  })}
                </Table.Tbody>
              </Table>
            </div>
          )
        })}
      </Stack>
    </Modal>
  )
}
