import { Button } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import type { Connection } from '../api/connection'
import { describe } from '../api/errors'
import { toWorkbook } from '../api/exportRows'
import { download } from '../download'
import { rowsText } from '../format'
import { CopyIcon } from '../icons'
import { useConnection } from '../state/cluster'
import { copyText } from './clipboard'
import { toCsv, toJsonRows, toTsv, type Result } from './sqlValues'

export const csvWarning = 'For programs. A spreadsheet may take text in this file for a formula or a number.'

/** Buttons that copy a result, or save it as a workbook, CSV or JSON. */
export function ResultTools({ result, name, database }: { result: Result; name: string; database: string }) {
  const connection = useConnection()
  return (
    <Button.Group>
      <Button
        variant="default"
        size="compact-xs"
        leftSection={<CopyIcon size={14} />}
        onClick={() => void copyText(toTsv(result, true), rowsText(result.rows.length))}
      >
        Copy
      </Button>
      <Button variant="default" size="compact-xs" onClick={() => void saveWorkbook(connection, database, result, name)}>
        Excel
      </Button>
      <Button variant="default" size="compact-xs" title={csvWarning} onClick={() => saveResult(result, name, 'csv')}>
        Exact CSV
      </Button>
      <Button variant="default" size="compact-xs" onClick={() => saveResult(result, name, 'json')}>
        JSON
      </Button>
    </Button.Group>
  )
}

/** Saves a result from memory as an .xlsx file, or shows why it cannot. */
export async function saveWorkbook(connection: Connection, database: string, result: Result, name: string): Promise<void> {
  try {
    download(`${name}.xlsx`, await toWorkbook(connection, database, result))
  } catch (error) {
    const { title, detail } = describe(error)
    notifications.show({ color: 'red', title, message: detail })
  }
}

/** Saves a result from memory as text. */
export function saveResult(result: Result, name: string, format: 'csv' | 'json'): void {
  const [text, type] = format === 'csv' ? [toCsv(result), 'text/csv'] : [toJsonRows(result), 'application/json']
  download(`${name}.${format}`, new Blob([text], { type }))
}
