import { Autocomplete, Select, SimpleGrid, TagsInput, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'

/** The values of the parameters of `POST /import/{database}`, by name. The node decides those that have none. */
export type Options = Readonly<Record<string, readonly string[]>>

interface CsvOptionsProps {
  options: Options
  onChange: (name: string, values: readonly string[]) => void
}

/** An input for each option. The labels and values are those that the node's messages use, such as `dates=dmy`. */
export function CsvOptions({ options, onChange }: CsvOptionsProps): ReactNode {
  const single = (name: string, label: string, placeholder: string = 'automatic') => ({
    label,
    placeholder,
    value: options[name]?.[0] ?? '',
    onChange: (value: string | null) => onChange(name, value ? [value] : []),
  })
  const choice = (name: string, label: string, data: string[], placeholder?: string) => (
    <Select {...single(name, label, placeholder)} value={options[name]?.[0] ?? null} data={data} allowDeselect />
  )
  const list = (name: string, label: string, placeholder: string) => (
    <TagsInput
      label={label}
      placeholder={placeholder}
      value={[...(options[name] ?? [])]}
      onChange={values => onChange(name, values)}
      splitChars={[]}
    />
  )
  return (
    <SimpleGrid cols={{ base: 2, sm: 5 }} spacing="xs" verticalSpacing="xs">
      <Autocomplete {...single('separator', 'Separator')} data={[',', ';', '\\t', '|']} />
      <Autocomplete {...single('encoding', 'Encoding', 'utf-8')} data={['utf-8', 'utf-16', 'windows-1252']} />
      <TextInput {...single('skip', 'Skip lines', '0')} onChange={e => single('skip', '').onChange(e.currentTarget.value)} />
      {choice('header', 'Header', ['true', 'false'])}
      {choice('empty-rows', 'Empty rows', ['true', 'false'], 'false')}
      {choice('decimal', 'Decimal', ['.', ','])}
      {choice('dates', 'Dates', ['dmy', 'mdy'])}
      {list('null', 'Null', 'such as n/a')}
      {list('type', 'Type', 'column=TEXT')}
    </SimpleGrid>
  )
}
