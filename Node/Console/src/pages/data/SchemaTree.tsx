import { ActionIcon, Group, TextInput, UnstyledButton } from '@mantine/core'
import { useState } from 'react'
import type { Database, Table } from '../../api/types'
import { formatBytes, formatInteger } from '../../format'
import { DownIcon, KeyIcon, PlusIcon, SearchIcon } from '../../icons'
import { follow, hrefOf, withParams } from '../../state/route'
import { useSession } from '../../state/session'
import { useSchemaObjects, type SchemaObject } from './useSchemaObjects'

interface SchemaTreeProps {
  databases: readonly Database[]
  /** Whether the tables of a database are known. Those of the others are loaded when it is opened. */
  hasTables: (name: string) => boolean
  /** The database and table that are open. */
  database: string | undefined
  table: string | undefined
  /** A new value reloads the indexes and triggers. */
  round: unknown
}

const shownMax = 100

/** A tree of databases, their tables and views, and the columns, indexes and triggers of these. */
export function SchemaTree({ databases, hasTables, database, table, round }: SchemaTreeProps) {
  const [search, setSearch] = useState('')
  const mayCreate = useSession().can('schema')
  const isOwn = database !== undefined && database !== 'history_query'
  const wanted = search.trim().toLowerCase()
  const hasMany = databases.length > shownMax
  const isByName = (d: Database) => hasMany && d.name.includes(wanted)
  const found = databases.filter(d => !hasMany || isByName(d) || d.tables.some(t => t.name.toLowerCase().includes(wanted)))
  // The open database comes first if it would be cut off.
  const shown = [...found.slice(shownMax).filter(d => d.name === database), ...found.slice(0, shownMax)]
  const searched = hasMany ? 'Search databases and tables' : 'Search tables'
  return (
    <nav aria-label="Databases">
      <Group gap={6} m="xs" wrap="nowrap">
        <TextInput
          aria-label={searched}
          placeholder={searched}
          leftSection={<SearchIcon size={14} />}
          value={search}
          onChange={event => setSearch(event.currentTarget.value)}
          flex={1}
        />
        {mayCreate && (
          <ActionIcon
            component="a"
            variant="default"
            size={30}
            href={withParams(hrefOf('data', isOwn ? database : 'main'), new URLSearchParams({ show: 'new' }))}
            aria-label="New table"
            title="New table"
          >
            <PlusIcon size={16} />
          </ActionIcon>
        )}
      </Group>
      <ul className="tree">
        {shown.map(d => (
          <DatabaseBranch
            key={d.name}
            database={d}
            tables={hasTables(d.name) ? d.tables.filter(t => isByName(d) || t.name.toLowerCase().includes(wanted)) : null}
            isOpenAtFirst={d.name === (database ?? 'main') || databases.length === 1}
            isSearched={wanted !== '' && !isByName(d)}
            isOpenDatabase={d.name === database}
            chosenTable={d.name === database ? table : undefined}
            round={round}
          />
        ))}
        {found.length > shown.length && <li className="tree-leaf">{formatInteger(found.length - shown.length)} more; search by name</li>}
      </ul>
    </nav>
  )
}

interface DatabaseBranchProps {
  database: Database
  /** Null if they are not known. */
  tables: readonly Table[] | null
  isOpenAtFirst: boolean
  isSearched: boolean
  /** True if the database or one of its tables is open. */
  isOpenDatabase: boolean
  chosenTable: string | undefined
  round: unknown
}

function DatabaseBranch({ database, tables, isOpenAtFirst, isSearched, isOpenDatabase, chosenTable, round }: DatabaseBranchProps) {
  const [isOpen, setOpen] = useState(isOpenAtFirst)
  const isShown = tables !== null && (isSearched ? tables.length > 0 : isOpen || chosenTable !== undefined)
  const toggle = () => {
    setOpen(!isShown)
    if (tables === null) {
      follow(hrefOf('data', database.name))
    }
  }
  const objects = useSchemaObjects(isShown ? database.name : null, round)
  return (
    <li>
      <div className="tree-row" data-chosen={(isOpenDatabase && chosenTable === undefined) || undefined}>
        <Toggle isOpen={isShown} onToggle={toggle} label={`Tables of ${database.name}`} />
        <a href={hrefOf('data', database.name)} onClick={() => setOpen(true)}>
          <b>{database.name}</b> <small>{formatBytes(database.bytes)}</small>{' '}
          {database.problem !== null && (
            <small className="bad-text" title={database.problem}>
              restricted
            </small>
          )}
        </a>
      </div>
      {isShown && (
        <ul>
          {tables.length === 0 && <li className="tree-leaf">no tables</li>}
          {tables.map(t => (
            <TableBranch
              key={t.name}
              database={database.name}
              table={t}
              isChosen={t.name === chosenTable}
              objects={objects?.filter(o => o.table === t.name) ?? []}
            />
          ))}
        </ul>
      )}
    </li>
  )
}

function TableBranch({
  database,
  table,
  isChosen,
  objects,
}: {
  database: string
  table: Table
  isChosen: boolean
  objects: readonly SchemaObject[]
}) {
  const [isOpen, setOpen] = useState(false)
  const indexes = objects.filter(o => o.kind === 'index')
  const triggers = objects.filter(o => o.kind === 'trigger')
  return (
    <li>
      <div className="tree-row" data-chosen={isChosen || undefined}>
        <Toggle isOpen={isOpen} onToggle={() => setOpen(!isOpen)} label={`Details of ${table.name}`} />
        <a href={hrefOf('data', database, table.name)} {...(isChosen && { 'aria-current': 'page' as const })}>
          {table.name} {table.kind !== 'table' && <small>{table.kind}</small>}{' '}
          {table.problem !== null && <small className="bad-text">broken</small>}
        </a>
      </div>
      {isOpen && (
        <ul>
          {table.columns.map(c => (
            <li key={c.name} className="tree-leaf">
              {c.primary_key && <KeyIcon size={12} aria-hidden={false} role="img" aria-label="Primary key:" />} {c.name}{' '}
              <small>{c.type.toLowerCase()}</small>
            </li>
          ))}
          {indexes.map(o => (
            <li key={o.name} className="tree-leaf">
              <small>index</small> {o.name}
            </li>
          ))}
          {triggers.map(o => (
            <li key={o.name} className="tree-leaf">
              <small>trigger</small> {o.name}
            </li>
          ))}
        </ul>
      )}
    </li>
  )
}

/** A button that expands a branch, next to its link. */
function Toggle({ isOpen, onToggle, label }: { isOpen: boolean; onToggle: () => void; label: string }) {
  return (
    <UnstyledButton className="tree-toggle" aria-expanded={isOpen} aria-label={label} onClick={onToggle}>
      <DownIcon size={14} className="tree-chevron" />
    </UnstyledButton>
  )
}
