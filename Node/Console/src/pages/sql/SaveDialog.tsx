import { TextInput } from '@mantine/core'
import { useState } from 'react'
import { ApiError } from '../../api/errors'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import type { SavedQueries } from './useSavedQueries'

interface SaveDialogProps {
  name: string
  text: string
  database: string
  saved: SavedQueries
  onSaved: (name: string) => void
  onClose: () => void
}

/** Asks for the name of a query and saves it. */
export function SaveDialog({ name: initial, text, database, saved, onSaved, onClose }: SaveDialogProps) {
  const [typed, setTyped] = useState(initial)
  const name = typed.trim()
  const isReplacing = saved.queries.some(q => q.name === name && q.database === database)
  return (
    <ConfirmDialog
      title="Save query"
      action={isReplacing ? 'Replace' : 'Save'}
      isComplete={name !== ''}
      onConfirm={async () => {
        await saved.save({ name, query: text, database }, isReplacing).catch((error: unknown) => {
          const detail = `Someone has just saved a query as "${name}". Choose another name, or replace that query.`
          const isTaken = error instanceof ApiError && error.message.includes('replace=true')
          throw isTaken ? new ApiError(error.status, { ...error.problem, detail }) : error
        })
        onSaved(name)
      }}
      onClose={onClose}
    >
      <TextInput
        label="Name"
        description={isReplacing ? 'This replaces the saved query with the same name.' : `All users of ${database} can see it.`}
        value={typed}
        onChange={event => setTyped(event.currentTarget.value)}
        maxLength={100}
        data-autofocus
        autoComplete="off"
      />
    </ConfirmDialog>
  )
}
