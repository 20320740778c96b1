import { ActionIcon, Button, Checkbox, Group, Select, Table, TextInput } from '@mantine/core'
import type { Table as TableAnswer } from '../../../api/types'
import { ScrollTable } from '../../../components/ScrollTable'
import { DownIcon, PlusIcon, TrashIcon, UpIcon } from '../../../icons'
import { deleteRules, newColumn, strictTypes, types, type ColumnDraft, type ParentColumn } from './definitions'

interface ColumnsTableProps {
  columns: readonly ColumnDraft[]
  /** The tables that foreign keys may refer to. */
  tables: readonly TableAnswer[]
  isStrict: boolean
  /** True for columns of an existing table. SQLite cannot add keys and unique columns to it. */
  isAddition?: boolean
  onChange: (columns: ColumnDraft[]) => void
}

/** A form for the columns of a table. */
export function ColumnsTable({ columns, tables, isStrict, isAddition = false, onChange }: ColumnsTableProps) {
  const change = (key: number, values: Partial<ColumnDraft>) => onChange(columns.map(c => (c.key === key ? { ...c, ...values } : c)))
  const move = (index: number, by: -1 | 1) => {
    const moved = [...columns]
    const [column] = moved.splice(index, 1)
    moved.splice(index + by, 0, column!)
    onChange(moved)
  }
  return (
    <>
      <ScrollTable
        label="New columns"
        columns={['Name', 'Type', ...(isAddition ? [] : ['Primary key', 'Unique']), 'Not null', 'Default', 'Refers to', '']}
        className="designer"
      >
        {columns.map((c, i) => (
          <Table.Tr key={c.key}>
            <Table.Td data-label="Name">
              <TextInput
                aria-label={`Name of column ${i + 1}`}
                value={c.name}
                onChange={event => change(c.key, { name: event.currentTarget.value })}
                autoComplete="off"
                spellCheck={false}
              />
            </Table.Td>
            <Table.Td data-label="Type">
              <Select
                aria-label={`Type of column ${i + 1}`}
                value={c.type}
                data={[...new Set([...(isStrict ? strictTypes : types), c.type])]}
                onChange={value => value && change(c.key, { type: value })}
                w={116}
              />
            </Table.Td>
            {!isAddition && (
              <>
                <Table.Td data-label="Primary key">
                  <Checkbox
                    aria-label={`Column ${i + 1} is the primary key`}
                    checked={c.isPrimaryKey}
                    onChange={event => change(c.key, { isPrimaryKey: event.currentTarget.checked })}
                  />
                </Table.Td>
                <Table.Td data-label="Unique">
                  <Checkbox
                    aria-label={`Column ${i + 1} is unique`}
                    checked={c.isUnique}
                    onChange={event => change(c.key, { isUnique: event.currentTarget.checked })}
                  />
                </Table.Td>
              </>
            )}
            <Table.Td data-label="Not null">
              <Checkbox
                aria-label={`Column ${i + 1} is not null`}
                checked={c.isNotNull}
                onChange={event => change(c.key, { isNotNull: event.currentTarget.checked })}
              />
            </Table.Td>
            <Table.Td data-label="Default">
              <TextInput
                aria-label={`Default of column ${i + 1}`}
                value={c.defaultText}
                placeholder="none"
                onChange={event => change(c.key, { defaultText: event.currentTarget.value })}
                autoComplete="off"
                spellCheck={false}
              />
            </Table.Td>
            <Table.Td data-label="Refers to">
              <ParentSelect number={i + 1} column={c} tables={tables} onChange={values => change(c.key, values)} />
            </Table.Td>
            <Table.Td>
              <Group gap={2} wrap="nowrap" justify="flex-end" display={columns.length === 1 ? 'none' : undefined}>
                <ActionIcon
                  variant="subtle"
                  color="gray"
                  aria-label={`Move column ${i + 1} up`}
                  disabled={i === 0}
                  onClick={() => move(i, -1)}
                >
                  <UpIcon size={16} />
                </ActionIcon>
                <ActionIcon
                  variant="subtle"
                  color="gray"
                  aria-label={`Move column ${i + 1} down`}
                  disabled={i === columns.length - 1}
                  onClick={() => move(i, 1)}
                >
                  <DownIcon size={16} />
                </ActionIcon>
                <ActionIcon
                  variant="subtle"
                  color="gray"
                  aria-label={`Remove column ${i + 1}`}
                  onClick={() => onChange(columns.filter(x => x.key !== c.key))}
                >
                  <TrashIcon size={16} />
                </ActionIcon>
              </Group>
            </Table.Td>
          </Table.Tr>
        ))}
      </ScrollTable>
      <Group p="sm">
        <Button
          variant="default"
          leftSection={<PlusIcon size={14} />}
          onClick={() => onChange([...columns, newColumn(Math.max(...columns.map(c => c.key)) + 1)])}
        >
          {isAddition ? 'Another column' : 'Add column'}
        </Button>
      </Group>
    </>
  )
}

interface ParentSelectProps {
  /** The position of the column, from 1. */
  number: number
  column: ColumnDraft
  tables: readonly TableAnswer[]
  onChange: (values: Partial<ColumnDraft>) => void
}

/** Selects the table that a column refers to by its primary key, and what happens if that row is deleted. */
function ParentSelect({ number, column: { name, parent }, tables, onChange }: ParentSelectProps) {
  const parents = tables.flatMap(table => {
    const keys = table.columns.filter(c => c.primary_key)
    return table.kind === 'table' && keys.length === 1 ? [{ table: table.name, column: keys[0]!.name, type: keys[0]!.type }] : []
  })
  const choose = (table: string | null) => {
    const chosen = parents.find(p => p.table === table)
    onChange(
      chosen
        ? {
            parent: { table: chosen.table, column: chosen.column, onDelete: 'NO ACTION' },
            type: chosen.type || 'INTEGER',
            // The usual name, unless the user has entered one.
            ...(name === '' && { name: chosen.column === 'id' ? `${chosen.table.replace(/s$/, '')}_id` : chosen.column }),
          }
        : { parent: null },
    )
  }
  return (
    <Group gap={4}>
      <Select
        aria-label={`Column ${number} refers to`}
        placeholder="nothing"
        clearable
        searchable
        clearButtonProps={{ 'aria-label': `Column ${number} refers to nothing` }}
        value={parent?.table ?? null}
        data={parents.map(p => p.table)}
        onChange={choose}
        w={140}
      />
      {parent && (
        <Select
          aria-label={`On delete, column ${number}`}
          value={parent.onDelete}
          data={[
            { value: deleteRules[0], label: 'prevent delete' },
            { value: deleteRules[1], label: 'delete as well' },
            { value: deleteRules[2], label: 'set to NULL' },
          ]}
          onChange={rule => onChange({ parent: { ...parent, onDelete: rule as ParentColumn['onDelete'] } })}
          w={140}
        />
      )}
    </Group>
  )
}
