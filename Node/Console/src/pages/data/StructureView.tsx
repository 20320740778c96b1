import { Button, Group, Stack, Table, Title } from '@mantine/core'
import { useState, type ReactNode } from 'react'
import type { Table as TableAnswer } from '../../api/types'
import { CodeBlock } from '../../components/CodeBlock'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { ScrollTable } from '../../components/ScrollTable'
import { quoteName } from '../../components/sqlValues'
import { PlusIcon } from '../../icons'
import { hrefOf, navigateAfter } from '../../state/route'
import { useSession } from '../../state/session'
import { useSchemaChange } from '../../state/useSchemaChange'
import { CascadeList } from './CascadeList'
import { AddColumnsDialog } from './designer/AddColumnsDialog'
import { AddIndexDialog } from './designer/AddIndexDialog'
import { allRowsOf, type Place } from './editing'
import type { ForeignKey } from './foreignKeys'
import type { SchemaObject } from './useSchemaObjects'

interface StructureViewProps extends Place {
  /** All tables of the database. */
  tables: readonly TableAnswer[]
  objects: readonly SchemaObject[]
  foreignKeys: readonly ForeignKey[]
}

/** The columns and foreign keys of a table, and the SQL of the table, its indexes and its triggers. */
export function StructureView({ database, table, tables, objects, foreignKeys }: StructureViewProps) {
  const own = foreignKeys.filter(key => key.table === table.name)
  const referring = foreignKeys.filter(key => key.parent === table.name)
  const kind = table.kind === 'view' ? 'view' : 'table'
  const indexes = objects.filter(o => o.kind === 'index')
  const triggers = objects.filter(o => o.kind === 'trigger')
  const definition = objects.find(o => (o.kind === 'table' || o.kind === 'view') && o.name === table.name)?.sql
  const change = useSchemaChange(database)
  const mayChange = useSession().can('schema') && database !== 'history_query'
  const [dialog, setDialog] = useState<'columns' | 'index' | 'drop' | null>(null)
  const [doomedIndex, setDoomedIndex] = useState<string | null>(null)
  return (
    <Stack gap="md" p="sm" className="data-structure">
      {mayChange && (
        <Group gap="xs">
          {table.kind === 'table' && table.problem === null && (
            <>
              <Button variant="default" leftSection={<PlusIcon size={14} />} onClick={() => setDialog('columns')}>
                Add column
              </Button>
              <Button variant="default" leftSection={<PlusIcon size={14} />} onClick={() => setDialog('index')}>
                Add index
              </Button>
            </>
          )}
          <Button variant="default" onClick={() => setDialog('drop')}>
            Drop {kind}
          </Button>
        </Group>
      )}
      <ScrollTable label="Columns" columns={['Column', 'Type', 'Default', 'Properties']}>
        {table.columns.map(c => (
          <Table.Tr key={c.name}>
            <Table.Td data-label="Column" className="mono">{c.name}</Table.Td>
            <Table.Td data-label="Type" className="mono">{c.type || '–'}</Table.Td>
            <Table.Td data-label="Default" className="mono">{c.default ?? '–'}</Table.Td>
            <Table.Td data-label="Properties">
              {[c.primary_key && 'primary key', c.not_null && 'not null', c.generated && 'generated'].filter(Boolean).join(', ') || '–'}
            </Table.Td>
          </Table.Tr>
        ))}
      </ScrollTable>
      {own.length > 0 && (
        <section>
          <Title order={3}>Foreign keys</Title>
          <ScrollTable label="Foreign keys" columns={['Column', 'Refers to', 'On delete', 'On update']}>
            {own.map(key => (
              <Table.Tr key={key.columns.join()}>
                <Table.Td data-label="Column" className="mono">{key.columns.join(', ')}</Table.Td>
                <Table.Td data-label="Refers to" className="mono">
                  <a href={hrefOf('data', database, key.parent)}>{key.parent}</a> ({key.parentColumns.join(', ')})
                </Table.Td>
                <Table.Td data-label="On delete">{key.onDelete.toLowerCase()}</Table.Td>
                <Table.Td data-label="On update">{key.onUpdate.toLowerCase()}</Table.Td>
              </Table.Tr>
            ))}
          </ScrollTable>
        </section>
      )}
      {referring.length > 0 && (
        <section>
          <Title order={3}>Referenced by</Title>
          <ScrollTable label="Referenced by" columns={['Table', 'Columns', 'On delete']}>
            {referring.map(key => (
              <Table.Tr key={`${key.table} ${key.columns.join()}`}>
                <Table.Td data-label="Table" className="mono">
                  <a href={hrefOf('data', database, key.table)}>{key.table}</a>
                </Table.Td>
                <Table.Td data-label="Columns" className="mono">{key.columns.join(', ')}</Table.Td>
                <Table.Td data-label="On delete">{key.onDelete.toLowerCase()}</Table.Td>
              </Table.Tr>
            ))}
          </ScrollTable>
        </section>
      )}
      {definition && <Definition title="Definition" sql={definition} />}
      {indexes.map(o => (
        <Definition key={o.name} title={`Index ${o.name}`} sql={o.sql ?? '-- created by SQLite for a PRIMARY KEY or UNIQUE constraint'}>
          {mayChange && o.sql !== null && (
            <Button variant="default" size="compact-xs" aria-label={`Drop index ${o.name}`} onClick={() => setDoomedIndex(o.name)}>
              Drop
            </Button>
          )}
        </Definition>
      ))}
      {triggers.map(o => (
        <Definition key={o.name} title={`Trigger ${o.name}`} sql={o.sql ?? ''} />
      ))}
      {dialog === 'columns' && <AddColumnsDialog database={database} table={table} tables={tables} onClose={() => setDialog(null)} />}
      {dialog === 'index' && <AddIndexDialog database={database} table={table} onClose={() => setDialog(null)} />}
      {dialog === 'drop' && (
        <ConfirmDialog
          title={`Drop ${table.name}`}
          action="Drop"
          isDangerous
          phrase={table.name}
          onConfirm={() =>
            navigateAfter(async () => {
              await change([`DROP ${kind.toUpperCase()} ${quoteName(table.name)}`])
              return ['data', database]
            })
          }
          onClose={() => setDialog(null)}
        >
          The {kind} {table.name} {kind === 'table' && 'and its rows '}will be deleted on all nodes. This cannot be undone.
          {referring.some(key => key.table !== table.name) && <CascadeList database={database} rows={allRowsOf(table.name)} />}
        </ConfirmDialog>
      )}
      {doomedIndex !== null && (
        <ConfirmDialog
          title={`Drop index ${doomedIndex}?`}
          action="Drop"
          isDangerous
          onConfirm={() => change([`DROP INDEX ${quoteName(doomedIndex)}`])}
          onClose={() => setDoomedIndex(null)}
        >
          Queries that use it may become slower. No rows are deleted.
        </ConfirmDialog>
      )}
    </Stack>
  )
}

function Definition({ title, sql, children }: { title: string; sql: string; children?: ReactNode }) {
  return (
    <section>
      <Group justify="space-between" mb={4}>
        <Title order={3}>{title}</Title>
        {children}
      </Group>
      <CodeBlock text={sql} label={title} maxHeight={280} />
    </section>
  )
}
