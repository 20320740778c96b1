import { Button, Group, Loader, Text } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useEffect, useMemo, useState } from 'react'
import type { SqlValue, Table } from '../../api/types'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { EmptyState } from '../../components/EmptyState'
import { ErrorAlert } from '../../components/ErrorAlert'
import { DataGrid } from '../../components/grid/DataGrid'
import type { CellPosition, Rectangle } from '../../components/grid/selection'
import type { Result } from '../../components/sqlValues'
import { ValueDialog } from '../../components/ValueDialog'
import { formatInteger } from '../../format'
import { useConnection } from '../../state/cluster'
import { idOf, isEditorInvalid, pendingEdits, usePendingEdits } from '../../state/edits'
import { reloadSchema, useSchemaRound } from '../../state/schema'
import { useSession } from '../../state/session'
import { CascadeList } from './CascadeList'
import { CellEditor } from './CellEditor'
import { chosenByKeys, comparedValuesOf, describeKey, insert, keyOf, readOnlyReason, type Place } from './editing'
import { ExportMenu } from './ExportMenu'
import { FilterBar } from './FilterBar'
import type { ForeignKey } from './foreignKeys'
import { conditionOf } from './filters'
import { InsertDialog } from './InsertDialog'
import { RelatedMenu } from './RelatedMenu'
import { RowsToolbar } from './RowsToolbar'
import { useRowsQuery } from './rowsQuery'
import { useReferences } from './useReferences'
import { useRowCount } from './useRowCount'
import { pageRows, searchFor, useRows } from './useRows'
import { useSuggestions } from './useSuggestions'

interface RowsViewProps extends Place {
  /** All tables of the database, and their foreign keys. */
  tables: readonly Table[]
  foreignKeys: readonly ForeignKey[]
}

/** Shows the rows of a table in pages, and edits them. Its state refers to columns by position, so other columns need a new `key`. */
export function RowsView({ tables, foreignKeys, ...place }: RowsViewProps) {
  const { database, table } = place
  const connection = useConnection()
  const mayWrite = useSession().can('write')
  const reason = readOnlyReason(place)
  const isEditable = mayWrite && reason === null
  const { query, typed, change: changeQuery, type } = useRowsQuery(database, table.name)
  const { filters, page } = query
  const { condition, problem } = useMemo(() => conditionOf(filters, table.columns), [filters, table.columns])
  const sortIndex = table.columns.findIndex(c => c.name === query.sort?.column)
  const sort = sortIndex < 0 ? null : query.sort
  const [reloads, setReloads] = useState(0)
  // An import changes rows, too.
  const round = reloads + useSchemaRound()
  const { result: loaded, hasMore, isLoading, error } = useRows(database, table, { condition, sort, page, round })
  const [opened, setOpened] = useState<(CellPosition & { readonly result: Result | null }) | null>(null)
  // New rows wait until the opened cell is closed, because they could put another row under its editor.
  const result = opened?.result ?? loaded
  const isWhole = result !== null && page === 0 && !hasMore
  const counting = useRowCount(place, condition, round, result !== null && !isWhole)
  const references = useReferences(place, tables, foreignKeys, result)
  const suggestions = useSuggestions(database, table, tables, foreignKeys)
  const referring = foreignKeys.filter(key => key.parent === table.name)
  const [selected, setSelected] = useState<Rectangle | null>(null)
  const [isInserting, setInserting] = useState(false)
  /** The rows whose deletion the user is asked to confirm. */
  const [doomed, setDoomed] = useState<Parameters<typeof pendingEdits.remove>[0] | null>(null)
  const keyColumns = useMemo(() => new Set(table.columns.flatMap((c, i) => (c.primary_key ? [i] : []))), [table.columns])
  const firstNumber = page * pageRows + 1

  const { edits, saveCount } = usePendingEdits()
  const { drafts, deletedRows } = useMemo(() => {
    const found = new Map<number, Map<number, SqlValue>>()
    const deleted = new Set<number>()
    for (const row of result?.rows.keys() ?? []) {
      const key = keyOf(place, result!, row)
      const edit = key && edits.get(idOf({ database, table: table.name, key }))
      if (edit?.isDeleted) {
        deleted.add(row)
      } else if (edit) {
        const after = new Map(Object.entries(edit.after))
        found.set(row, new Map(table.columns.flatMap(({ name }, i) => (after.has(name) ? [[i, after.get(name)!] as const] : []))))
      }
    }

    return { drafts: found, deletedRows: deleted }
  }, [database, table, result, edits])

  const close = () => setOpened(null)
  const open = (cell: CellPosition) => {
    if (!isEditorInvalid.value) {
      setOpened({ ...cell, result })
    }
  }
  const reload = () => {
    close()
    setReloads(count => count + 1)
  }
  // Another client may have changed the columns, too.
  const refresh = () => {
    close()
    reloadSchema()
  }
  useEffect(close, [query])
  useEffect(() => {
    if (saveCount > 0) {
      reload()
    }
  }, [saveCount])
  const sortBy = (column: number) => {
    const name = table.columns[column]!.name
    changeQuery({
      page: 0,
      sort: sort?.column !== name ? { column: name, isDescending: false } : sort.isDescending ? null : { column: name, isDescending: true },
    })
  }
  const valueAt = ({ row, column }: CellPosition) => {
    const draft = drafts.get(row)?.get(column)
    return draft === undefined ? result!.rows[row]![column]! : draft
  }
  const change = ({ row, column }: CellPosition, value: SqlValue) => {
    const key = keyOf(place, result!, row)!
    pendingEdits.change({ database, table: table.name, key }, table.columns[column]!.name, result!.rows[row]![column]!, value)
  }
  const keys =
    result && selected
      ? result.rows.slice(selected.top, selected.bottom + 1).map((_, i) => keyOf(place, result, selected.top + i))
      : []
  const deleteSelected = () => {
    if (keys.length > 0 && keys.every(key => key !== null)) {
      setDoomed(keys.map((key, i) => ({ database, table: table.name, key, before: comparedValuesOf(place, result!, selected!.top + i) })))
    } else if (keys.length > 0) {
      notifications.show({ color: 'yellow', message: 'Rows without a primary key value cannot be deleted here. Use the SQL page.' })
    }
  }
  const isOpenedEditable =
    opened !== null &&
    result !== null &&
    isEditable &&
    !deletedRows.has(opened.row) &&
    !table.columns[opened.column]!.generated &&
    keyOf(place, result, opened.row) !== null

  return (
    <div className="data-rows">
      <FilterBar
        filters={typed}
        columns={table.columns}
        problem={problem}
        onChange={next => (next.length < typed.length ? changeQuery({ filters: next, page: 0 }) : type(next))}
      />
      <RowsToolbar
        selectedCount={keys.length}
        isEditable={isEditable}
        readOnlyReason={mayWrite ? reason : null}
        onAdd={() => setInserting(true)}
        onDelete={deleteSelected}
        onOpen={() => selected && open({ row: selected.top, column: selected.left })}
        onFilter={() => changeQuery({ filters: [...typed, { column: table.columns[0]!.name, operator: 'eq', text: '' }], page: 0 })}
      >
        {referring.length > 0 && (
          <RelatedMenu
            database={database}
            tables={tables}
            keys={referring}
            row={
              result && keys.length === 1
                ? Object.fromEntries(table.columns.map((c, i) => [c.name, result.rows[selected!.top]![i]!]))
                : null
            }
          />
        )}
      </RowsToolbar>
      {error !== null && (
        <ErrorAlert
          error={error}
          action={
            <Button variant="default" onClick={refresh}>
              Retry
            </Button>
          }
        />
      )}
      <div className="data-grid">
        {result && result.rows.length === 0 && !isLoading ? (
          page > 0 ? (
            <EmptyState title="No more rows">Go back to the previous page.</EmptyState>
          ) : Object.keys(condition).length > 0 ? (
            <EmptyState title="No matching rows">Change or remove the filters.</EmptyState>
          ) : (
            <EmptyState title={`${table.name} has no rows`}>
              {isEditable && 'Add one with the button above, or with INSERT on the SQL page.'}
            </EmptyState>
          )
        ) : (
          result && (
            <DataGrid
              label={
                `Rows of ${table.name}. Arrow keys move, Enter ${isEditable ? 'edits' : 'shows'} a value or sorts by a column, ` +
                `+ and - change the column width${isEditable ? ', Delete deletes rows' : ''}.`
              }
              result={result}
              view={query}
              firstNumber={firstNumber}
              keyColumns={keyColumns}
              sort={sort && { column: sortIndex, isDescending: sort.isDescending }}
              onSort={sortBy}
              onOpen={open}
              onSelect={setSelected}
              drafts={drafts}
              deletedRows={deletedRows}
              linkOf={references.linkOf}
              labelledColumns={references.labelled}
              {...(isEditable && { onDelete: deleteSelected })}
              overlay={
                isOpenedEditable
                  ? {
                      cell: opened,
                      onClose: () => !isEditorInvalid.value && close(),
                      content: (
                        <CellEditor
                          column={table.columns[opened.column]!}
                          value={valueAt(opened)}
                          onChange={value => change(opened, value)}
                          onClose={close}
                          suggest={suggestions.get(table.columns[opened.column]!.name)}
                        />
                      ),
                    }
                  : null
              }
            />
          )
        )}
      </div>
      <div className="data-foot">
        <Group gap={6}>
          <Button variant="default" size="compact-xs" disabled={page === 0} onClick={() => changeQuery({ page: page - 1 })}>
            Previous
          </Button>
          <Button variant="default" size="compact-xs" disabled={!hasMore} onClick={() => changeQuery({ page: page + 1 })}>
            Next
          </Button>
          <Text size="sm" className="tabular" role="status">
            {result &&
              result.rows.length > 0 &&
              `Rows ${formatInteger(firstNumber)} to ${formatInteger(firstNumber + result.rows.length - 1)}` +
                (hasMore ? '' : ' (last page)')}
          </Text>
          {isLoading && <Loader size={14} aria-label="Loading" />}
        </Group>
        <Group gap={6}>
          {counting.error !== null && !isWhole && (
            <Button variant="default" size="compact-xs" onClick={counting.countLonger}>
              Count rows
            </Button>
          )}
          <Button variant="default" size="compact-xs" onClick={refresh}>
            Refresh
          </Button>
          {result && (
            <ExportMenu
              database={database}
              name={table.name}
              search={searchFor(database, table, { condition, sort })}
              count={isWhole ? result.rows.length : counting.count}
              page={result}
            />
          )}
        </Group>
      </div>
      {opened && result && !isOpenedEditable && (
        <ValueDialog
          column={result.columns[opened.column]!}
          value={valueAt(opened)}
          onClose={() => setOpened(null)}
        />
      )}
      {isInserting && (
        <InsertDialog
          table={table}
          suggestions={suggestions}
          onClose={() => setInserting(false)}
          onInsert={data => insert(connection, place, data).then(reload)}
        />
      )}
      {doomed && (
        <ConfirmDialog
          title={doomed.length === 1 ? 'Delete row?' : `Delete ${doomed.length} rows?`}
          action={doomed.length === 1 ? 'Delete row' : `Delete ${doomed.length} rows`}
          isDangerous
          onClose={() => setDoomed(null)}
          onConfirm={() => Promise.resolve(pendingEdits.remove(doomed))}
        >
          <Text size="sm">
            This deletes from {table.name} in {database} when you save your changes.
          </Text>
          <Text size="sm" mt={6} className="mono">
            {doomed.slice(0, 5).map(({ key }) => describeKey(key)).join('; ')}
            {doomed.length > 5 && `; and ${doomed.length - 5} more`}
          </Text>
          <CascadeList database={database} rows={chosenByKeys(doomed)} />
        </ConfirmDialog>
      )}
    </div>
  )
}
