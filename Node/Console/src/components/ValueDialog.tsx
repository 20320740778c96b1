import { Group, Modal, Stack, Text } from '@mantine/core'
import type { SqlValue } from '../api/types'
import { formatBytes, formatInteger } from '../format'
import { CodeBlock } from './CodeBlock'
import { CopyButton } from './CopyButton'
import { JsonTree } from './JsonTree'
import { bytesIn, dimensionsOf, isBlob, numbersOf, textOf, withoutFormula, type ResultColumn } from './sqlValues'

/** Shows a complete value, with JSON as a tree. */
export function ValueDialog({ column, value, onClose }: { column: ResultColumn; value: SqlValue; onClose: () => void }) {
  const dimensions = dimensionsOf(value, column.type)
  const text = dimensions !== null && isBlob(value) ? `[${numbersOf(value.base64, dimensions).join(', ')}]` : textOf(value, column.type)
  const json = jsonOf(value)
  // A spreadsheet begins a new cell after each tab and line break.
  const copied = typeof value === 'string' ? value.replace(/[^\t\r\n]+/g, withoutFormula) : text
  return (
    <Modal
      opened
      onClose={onClose}
      size="lg"
      title={<span className="mono">{column.name}</span>}
      closeButtonProps={{ 'aria-label': 'Close' }}
    >
      <Stack gap="sm">
        <Group justify="space-between">
          <Text size="sm" c="dimmed">
            {dimensions === null ? describe(value) : `Vector of length ${formatInteger(dimensions)}`}
          </Text>
          {value !== null && <CopyButton text={copied} label={copied === text ? 'Copy' : 'Copy without formulas'} />}
        </Group>
        {json !== null ? (
          <div className="json" tabIndex={0} role="region" aria-label="Value">
            <JsonTree value={json} isOpen />
          </div>
        ) : (
          value !== null && <CodeBlock text={text} label="Value" maxHeight={420} />
        )}
      </Stack>
    </Modal>
  )
}

function describe(value: SqlValue): string {
  if (value === null) {
    return 'NULL'
  }

  return isBlob(value)
    ? `Blob, ${formatBytes(bytesIn(value.base64))}`
    : typeof value === 'string'
      ? `Text, ${formatInteger(value.length)} ${value.length === 1 ? 'character' : 'characters'}`
      : 'Number'
}

/** The content of a JSON object or array. Null for other values, and if parsing could change the numbers. */
function jsonOf(value: SqlValue): unknown {
  if (typeof value !== 'string' || !/^\s*[[{]/.test(value) || /\d{16}/.test(value)) {
    return null
  }

  try {
    return JSON.parse(value)
  } catch {
    return null
  }
}
