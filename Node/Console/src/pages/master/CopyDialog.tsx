import { Text, TextInput } from '@mantine/core'
import { useState } from 'react'
import { ConfirmDialog } from '../../components/ConfirmDialog'

interface CopyDialogProps {
  template: string
  /** Creates the database with this name. */
  onConfirm: (name: string) => Promise<unknown>
  onClose: () => void
}

/** Asks for the name of a new database that gets the content of a template. */
export function CopyDialog({ template, onConfirm, onClose }: CopyDialogProps) {
  const [name, setName] = useState('')
  return (
    <ConfirmDialog
      title={`Copy ${template}`}
      action="Create copy"
      isComplete={name.trim() !== ''}
      onConfirm={() => onConfirm(name.trim())}
      onClose={onClose}
    >
      <Text size="sm" mb="sm">
        The new database gets the tables and rows that {template} has now. Clients can keep using {template} meanwhile.
      </Text>
      <TextInput
        label="Name of the copy"
        value={name}
        onChange={event => setName(event.currentTarget.value)}
        data-autofocus
        autoComplete="off"
        spellCheck={false}
      />
    </ConfirmDialog>
  )
}
