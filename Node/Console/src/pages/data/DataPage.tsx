import { Button, Group, Skeleton, Tabs } from '@mantine/core'
import { useEffect, useState } from 'react'
import type { Database, Table } from '../../api/types'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { ImportButton } from '../../components/ImportButton'
import { Page } from '../../components/Page'
import { sqlHrefOf } from '../../components/sqlLink'
import { quoteName } from '../../components/sqlValues'
import { rememberBrowsedDatabase } from '../../state/browsed'
import { useDatabases } from '../../state/request'
import { useSession } from '../../state/session'
import { follow, hrefOf, useParams, useRoute, withParams } from '../../state/route'
import { BackButton } from './BackButton'
import type { Place } from './editing'
import { DatabaseView } from './DatabaseView'
import { EditsBar } from './EditsBar'
import { useForeignKeys, type ForeignKey } from './foreignKeys'
import { RowsView } from './RowsView'
import { SchemaTree } from './SchemaTree'
import { StructureView } from './StructureView'
import { useSchemaObjects } from './useSchemaObjects'
import './data.css'

/** The schema of all databases as a tree, and the rows of a table. */
export default function DataPage() {
  const [, database, table] = useRoute()
  const { data, error, reload } = useDatabases(database ?? 'main')
  const databases = data?.databases
  const isLoadingTables = databases?.some(d => d.name === database && !data!.hasTables(d.name))
  const shown = database ?? firstOf(databases ?? [])?.name
  useEffect(() => rememberBrowsedDatabase(shown), [shown])
  const session = useSession()
  const [failure, setFailure] = useState<unknown>(null)
  return (
    <Page
      title="Data"
      description="Browse and edit tables."
      actions={
        <Group gap="xs">
          <EditsBar databases={databases ?? []} onError={setFailure} />
          {session.can('schema') && <ImportButton />}
          <Button variant="default" onClick={reload}>
            Refresh tables
          </Button>
        </Group>
      }
    >
      {error !== null && <ErrorAlert error={error} action={<Button onClick={reload}>Retry</Button>} />}
      {failure !== null && <ErrorAlert error={failure} />}
      <div className="data-page" data-chosen={database !== undefined || undefined}>
        <section className="panel data-tree">
          {data ? (
            <SchemaTree {...data} database={shown} table={table} round={databases} />
          ) : (
            <Skeleton height={200} m="xs" />
          )}
        </section>
        <section className="panel data-main" aria-label={table ?? 'Table'}>
          {databases && !isLoadingTables && <Chosen databases={databases} database={database} table={table} />}
        </section>
      </div>
    </Page>
  )
}

function Chosen({
  databases,
  database,
  table: name,
}: {
  databases: readonly Database[]
  database: string | undefined
  table: string | undefined
}) {
  const tables = (database === undefined ? firstOf(databases) : databases.find(d => d.name === database))?.tables
  const foreignKeys = useForeignKeys(database ?? firstOf(databases)?.name, tables)
  const found = tables?.find(t => t.name === name)
  if (found && database !== undefined) {
    return (
      <TableView
        key={`${database}/${found.name}`}
        database={database}
        table={found}
        tables={tables!}
        foreignKeys={foreignKeys}
        round={databases}
      />
    )
  }

  const shown = databases.find(d => d.name === database) ?? (database === undefined ? firstOf(databases) : undefined)
  if (name === undefined && shown) {
    return <DatabaseView database={shown} foreignKeys={foreignKeys} />
  }

  return database !== undefined && name === undefined ? (
    <EmptyState title={`Database "${database}" not found`}>
      It was dropped, or is not replicated to this node yet. <a href={hrefOf('data')}>All tables</a>
    </EmptyState>
  ) : (
    <EmptyState title={`Table "${name}" not found in database "${database}"`}>
      It was dropped, or is not replicated to this node yet. <a href={hrefOf('data')}>All tables</a>
    </EmptyState>
  )
}

/** The database to show at first: main, unless it is empty and another one is not. */
function firstOf(databases: readonly Database[]): Database | undefined {
  const own = databases.filter(d => d.name !== 'history_query')
  const main = own.find(d => d.name === 'main')
  return main?.tables.length === 0 ? (own.find(d => d.tables.length > 0) ?? main) : (main ?? own[0])
}

interface TableViewProps extends Place {
  tables: readonly Table[]
  foreignKeys: readonly ForeignKey[]
  /** A new value reloads the indexes and triggers. */
  round: unknown
}

function TableView({ round, tables, foreignKeys, ...place }: TableViewProps) {
  const { database, table } = place
  const objects = useSchemaObjects(database, round)?.filter(o => o.table === table.name) ?? []
  const isReadable = table.problem === null
  const params = useParams()
  const show = (tab: string | null) => {
    const next = new URLSearchParams(params)
    next.delete('show')
    if (tab === 'structure') {
      next.set('show', tab)
    }

    follow(withParams(hrefOf('data', database, table.name), next))
  }
  return (
    <Tabs
      value={isReadable && params.get('show') !== 'structure' ? 'rows' : 'structure'}
      onChange={show}
      keepMounted={false}
      className="data-tabs"
    >
      <div className="data-head">
        <BackButton />
        <h2>
          <span>{database}</span> {table.name}
        </h2>
        <Tabs.List>
          <Tabs.Tab value="rows" disabled={!isReadable}>
            Rows
          </Tabs.Tab>
          <Tabs.Tab value="structure">Structure</Tabs.Tab>
        </Tabs.List>
        <Button
          variant="default"
          size="compact-xs"
          ml="auto"
          component="a"
          href={sqlHrefOf({ database, text: `SELECT * FROM ${quoteName(table.name)} LIMIT 1000;` })}
        >
          Open in SQL
        </Button>
      </div>
      <Tabs.Panel value="rows">
        <RowsView key={JSON.stringify(table.columns.map(c => c.name))} {...place} tables={tables} foreignKeys={foreignKeys} />
      </Tabs.Panel>
      <Tabs.Panel value="structure">
        {!isReadable && (
          <Group p="sm">
            <ErrorAlert error={new Error(`SQLite cannot use ${table.name}: ${table.problem}. Fix what it refers to, or drop it.`)} />
          </Group>
        )}
        <StructureView {...place} tables={tables} objects={objects} foreignKeys={foreignKeys} />
      </Tabs.Panel>
    </Tabs>
  )
}
