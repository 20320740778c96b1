import { Button, Menu } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useState } from 'react'
import { describe } from '../../api/errors'
import { exportRows, readAllRows, type ExportFormat } from '../../api/exportRows'
import { chooseTarget } from '../../api/target'
import { copyText } from '../../components/clipboard'
import { csvWarning, saveResult, saveWorkbook } from '../../components/ResultTools'
import { columnsOf, toTsv, type Result } from '../../components/sqlValues'
import { rowsText } from '../../format'
import { DownIcon } from '../../icons'
import { useConnection } from '../../state/cluster'
import { usePendingEdits } from '../../state/edits'

interface ExportMenuProps {
  database: string
  /** The name of the table, which the file gets too. */
  name: string
  /** The command `search` for all matching rows. */
  search: object
  /** The number of these rows, or null if it is not known. */
  count: number | null
  /** The rows on the current page. */
  page: Result
}

/** Exports all rows that match the filters, or only those on the current page. */
export function ExportMenu({ database, name, search, count, page }: ExportMenuProps) {
  const connection = useConnection()
  const [isBusy, setBusy] = useState(false)
  const hasEdits = [...usePendingEdits().edits.values()].some(edit => edit.database === database && edit.table === name)
  const [isConfirmed, setConfirmed] = useState(false)
  const run = async (action: () => Promise<unknown>) => {
    setBusy(true)
    try {
      await action()
    } catch (error) {
      const { title, detail } = describe(error)
      notifications.show({ color: 'red', title, message: detail })
    } finally {
      setBusy(false)
    }
  }
  const save = async (format: ExportFormat) => {
    const target = await chooseTarget(`${name}.${format}`)
    if (target) {
      notifications.show({ color: 'green', message: `Saved as ${await exportRows(connection, search, format, target)}` })
    }
  }
  const copy = async () => {
    const rows = readAllRows(connection, search)
    await copyText(
      rows.then(answer => toTsv({ columns: columnsOf(answer), rows: answer.rows }, true)),
      async () => rowsText((await rows).rows.length),
    )
  }
  const pageText = rowsText(page.rows.length)
  return (
    <Menu position="top-end" shadow="md" onOpen={() => setConfirmed(false)}>
      <Menu.Target>
        <Button variant="default" size="compact-xs" loading={isBusy} rightSection={<DownIcon size={14} />}>
          Export {count === null ? 'all rows' : rowsText(count)}
        </Button>
      </Menu.Target>
      {hasEdits && !isConfirmed ? (
        <Menu.Dropdown>
          <Menu.Label>This table has unsaved changes. To include them, save first.</Menu.Label>
          <Menu.Item closeMenuOnClick={false} onClick={() => setConfirmed(true)}>
            Export without them
          </Menu.Item>
        </Menu.Dropdown>
      ) : (
        <Menu.Dropdown>
          <Menu.Item onClick={() => void run(() => save('xlsx'))}>Excel</Menu.Item>
          <Menu.Item title={csvWarning} onClick={() => void run(() => save('csv'))}>
            Exact CSV
          </Menu.Item>
          <Menu.Item onClick={() => void run(() => save('json'))}>JSON</Menu.Item>
          <Menu.Item onClick={() => void run(copy)}>Copy</Menu.Item>
          {count !== page.rows.length && (
            <>
              <Menu.Divider />
              <Menu.Label>Only this page ({pageText})</Menu.Label>
              <Menu.Item onClick={() => void run(() => saveWorkbook(connection, database, page, name))}>Page as Excel</Menu.Item>
              <Menu.Item title={csvWarning} onClick={() => saveResult(page, name, 'csv')}>
                Page as exact CSV
              </Menu.Item>
              <Menu.Item onClick={() => saveResult(page, name, 'json')}>Page as JSON</Menu.Item>
              <Menu.Item onClick={() => void copyText(toTsv(page, true), pageText)}>Copy page</Menu.Item>
            </>
          )}
        </Menu.Dropdown>
      )}
    </Menu>
  )
}
