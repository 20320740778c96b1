import { Button, Group, Stack, Text } from '@mantine/core'
import { useEffect, useState, type KeyboardEvent } from 'react'
import type { Column, SqlValue } from '../../api/types'
import { parse, typedOf, type Typed } from '../../components/typedValues'
import type { Suggest } from '../../components/Suggestions'
import { ValueInput } from '../../components/ValueInput'
import { isEditorInvalid } from '../../state/edits'

interface CellEditorProps {
  column: Column
  value: SqlValue
  /** Called for each change, so that nothing is lost if the user clicks elsewhere. An invalid input restores the first value. */
  onChange: (value: SqlValue) => void
  onClose: () => void
  /** Searches the rows that a foreign key may refer to. */
  suggest: Suggest | undefined
}

/** Edits a value. Enter closes the editor, Shift+Enter starts a new line, and Escape restores the value. */
export function CellEditor({ column, value, onChange, onClose, suggest }: CellEditorProps) {
  const [first] = useState(value)
  const [typed, setTyped] = useState(() => typedOf(value, column))
  const isValid = parse(typed).problem === undefined
  useEffect(() => {
    isEditorInvalid.set(!isValid)
    return () => isEditorInvalid.set(false)
  }, [isValid])
  const change = (next: Typed) => {
    setTyped(next)
    const parsed = parse(next)
    onChange(parsed.problem === undefined ? (parsed.value ?? null) : first)
  }
  const cancel = () => {
    onChange(first)
    onClose()
  }
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === 'Enter' && !event.shiftKey && !event.defaultPrevented && event.target instanceof HTMLTextAreaElement) {
      event.preventDefault()
      if (isValid) {
        onClose()
      }
    } else if (event.key === 'Escape') {
      cancel()
    }
  }
  return (
    <Stack gap={8} onKeyDown={onKeyDown}>
      <Text size="xs" c="dimmed">
        <b>{column.name}</b> {column.type.toLowerCase()} {column.not_null && 'not null'}
      </Text>
      <ValueInput column={column} typed={typed} onChange={change} suggest={suggest} autoFocus />
      <Group gap={6} justify="flex-end">
        <Button variant="default" size="compact-xs" onClick={cancel}>
          Cancel
        </Button>
        <Button size="compact-xs" onClick={onClose} disabled={!isValid}>
          Apply
        </Button>
      </Group>
    </Stack>
  )
}
