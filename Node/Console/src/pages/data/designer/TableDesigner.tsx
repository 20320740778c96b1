import { Button, Checkbox, Group, Stack, Text, TextInput } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useState, type FormEvent } from 'react'
import type { Database } from '../../../api/types'
import { CodeBlock } from '../../../components/CodeBlock'
import { ErrorAlert } from '../../../components/ErrorAlert'
import { useAction } from '../../../state/action'
import { navigateAfter } from '../../../state/route'
import { useSchemaChange } from '../../../state/useSchemaChange'
import { ColumnsTable } from './ColumnsTable'
import { createTableSql, newColumn, problemOf, type TableDraft } from './definitions'

const empty: TableDraft = {
  name: '',
  columns: [{ ...newColumn(0), name: 'id', type: 'INTEGER', isPrimaryKey: true }, newColumn(1)],
  isStrict: false,
}

/** A form for a new table, with a preview of the SQL. */
export function TableDesigner({ database: { name: database, tables } }: { database: Database }) {
  const change = useSchemaChange(database)
  const [draft, setDraft] = useState<TableDraft>(empty)
  const { isBusy, error, run } = useAction()
  const sql = createTableSql(draft)
  const problem = problemOf(draft)
  const create = (event: FormEvent) => {
    event.preventDefault()
    void run(() =>
      navigateAfter(async () => {
        await change([sql])
        notifications.show({ message: `Table "${draft.name.trim()}" created` })
        return ['data', database, draft.name.trim()]
      }),
    )
  }
  return (
    <form onSubmit={create}>
      <Group p="sm" gap="lg" align="flex-end">
        <TextInput
          label="Table"
          value={draft.name}
          onChange={event => setDraft({ ...draft, name: event.currentTarget.value })}
          placeholder="users"
          autoComplete="off"
          spellCheck={false}
          className="grow"
          maw={320}
        />
        <Checkbox
          label="STRICT: reject values of other types"
          checked={draft.isStrict}
          onChange={event => setDraft({ ...draft, isStrict: event.currentTarget.checked })}
          pb={6}
        />
      </Group>
      <ColumnsTable
        columns={draft.columns}
        tables={tables}
        isStrict={draft.isStrict}
        onChange={columns => setDraft({ ...draft, columns })}
      />
      <Stack gap="sm" p="sm" className="data-structure">
        <CodeBlock text={sql} label="SQL statement" />
        <ErrorAlert error={error} />
        <Group justify="flex-end" gap="sm">
          <Text size="sm" c="dimmed">
            {problem}
          </Text>
          <Button type="submit" disabled={problem !== null} loading={isBusy}>
            Create table
          </Button>
        </Group>
      </Stack>
    </form>
  )
}
