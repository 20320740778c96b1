import { Button, Group, Text } from '@mantine/core'
import { useEffect, useState } from 'react'
import type { Database } from '../../api/types'
import { rowsText } from '../../format'
import { useConnection } from '../../state/cluster'
import { isEditorInvalid, pendingEdits, usePendingEdits } from '../../state/edits'
import { useStore } from '../../state/store'
import { saveEdits } from './editing'
import { ReviewDialog } from './ReviewDialog'

interface EditsBarProps {
  databases: readonly Database[]
  /** Called with the error of a save, or null when it is resolved. */
  onError: (error: unknown) => void
}

/** Saves or discards the unsaved changes of all tables. Ctrl+S saves them, too. */
export function EditsBar({ databases, onError }: EditsBarProps) {
  const connection = useConnection()
  const edits = [...usePendingEdits().edits.values()]
  const isInvalid = useStore(isEditorInvalid)
  const [isBusy, setBusy] = useState(false)
  const [isReviewing, setReviewing] = useState(false)
  const save = async () => {
    setBusy(true)
    onError(null)
    try {
      await saveEdits(connection)
    } catch (error) {
      onError(error)
    } finally {
      setBusy(false)
    }
  }
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if ((event.ctrlKey || event.metaKey) && !event.shiftKey && !event.altKey && event.key.toLowerCase() === 's') {
        event.preventDefault()
        if (edits.length > 0 && !isBusy && !isInvalid) {
          void save()
        }
      }
    }
    // Before the editor of a cell, which keeps its keys to itself.
    window.addEventListener('keydown', onKeyDown, true)
    return () => window.removeEventListener('keydown', onKeyDown, true)
  })
  if (edits.length === 0) {
    return null
  }

  const count = edits.reduce((sum, edit) => sum + Object.keys(edit.after).length, 0)
  const deletedCount = edits.filter(edit => edit.isDeleted).length
  const parts = [
    count > 0 && `${count === 1 ? '1 change' : `${count} changes`} in ${rowsText(edits.length - deletedCount)}`,
    deletedCount > 0 && `${rowsText(deletedCount)} to delete`,
  ]
  return (
    <Group gap={6} className="data-edits" role="group" aria-label="Unsaved changes">
      <Text size="sm" role="status">
        {parts.filter(part => part).join(', ')}
      </Text>
      <Button loading={isBusy} disabled={isInvalid} onClick={() => void save()}>
        Save
        <Text span inherit visibleFrom="sm">
          &nbsp;(Ctrl+S)
        </Text>
      </Button>
      <Button
        variant="default"
        disabled={isBusy}
        onClick={() => {
          pendingEdits.discard(edits)
          onError(null)
        }}
      >
        Discard
      </Button>
      <Button variant="default" onClick={() => setReviewing(true)}>
        Review
      </Button>
      {isReviewing && <ReviewDialog edits={edits} databases={databases} onClose={() => setReviewing(false)} />}
    </Group>
  )
}
