import { Group, Select, Textarea } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Column } from '../api/types'
import { Suggestions, type Suggest } from './Suggestions'
import { editedText, parse, shownText, typedOf, usualKind, type Kind, type Typed } from './typedValues'

const kinds: { value: Kind; label: string }[] = [
  { value: 'text', label: 'Text' },
  { value: 'number', label: 'Number' },
  { value: 'blob', label: 'Blob (hex)' },
  { value: 'null', label: 'NULL' },
]

interface ValueInputProps {
  column: Column
  typed: Typed
  onChange: (typed: Typed) => void
  /** Adds the option to use the column's default. */
  mayBeDefault?: boolean
  label?: ReactNode
  description?: ReactNode
  error?: ReactNode
  autoFocus?: boolean
  /** Searches values to choose from. */
  suggest?: Suggest | undefined
}

/** An input for a value of any SQLite type. */
export function ValueInput({ column, typed, onChange, mayBeDefault, label, description, error, autoFocus, suggest }: ValueInputProps) {
  const parsed = parse(typed)
  const isTyped = typed.kind !== 'null' && typed.kind !== 'default'
  const input = (
    <Textarea
      style={{ flex: 1 }}
      label={label}
      description={description}
      // With suggestions, the text may be a search.
      error={error ?? (typed.text !== '' && !suggest ? parsed.problem : undefined)}
      {...(label === undefined && { 'aria-label': `Value of ${column.name}` })}
      classNames={{ input: 'mono' }}
      autosize
      minRows={1}
      maxRows={8}
      placeholder={typed.kind === 'null' ? 'NULL' : typed.kind === 'default' ? defaultOf(column) : ''}
      value={shownText(typed.text)}
      onChange={event =>
        onChange({ kind: isTyped ? typed.kind : usualKind(column.type), text: editedText(typed.text, event.currentTarget.value) })
      }
      {...(autoFocus && { 'data-autofocus': true })}
      spellCheck={false}
      autoComplete="off"
    />
  )
  return (
    <Group gap={6} wrap="nowrap" align="flex-end">
      {suggest ? (
        <Suggestions text={typed.text} suggest={suggest} onChoose={value => onChange(typedOf(value, column))}>
          {input}
        </Suggestions>
      ) : (
        input
      )}
      <Select
        aria-label={`Type of ${column.name}`}
        w={104}
        style={{ alignSelf: error || (parsed.problem && !suggest) ? 'flex-start' : 'flex-end' }}
        comboboxProps={{ withinPortal: false }}
        data={mayBeDefault ? [{ value: 'default', label: 'Default' }, ...kinds] : kinds}
        value={typed.kind}
        onChange={kind => onChange({ kind: kind as Kind, text: kind === 'null' || kind === 'default' ? '' : typed.text })}
      />
    </Group>
  )
}

/** The value of a column that is omitted from an INSERT. */
function defaultOf({ default: sql, type, primary_key, not_null }: Column): string {
  return sql ?? (primary_key && type === 'INTEGER' ? 'auto-generated' : not_null ? 'required' : 'NULL')
}
