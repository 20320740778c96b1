import { Button, Group, Modal, Stack, TextInput } from '@mantine/core'
import { useState, type FormEvent, type ReactNode } from 'react'
import { useAction } from '../state/action'
import { cancelSecondClick } from './doubleClick'
import { ErrorAlert } from './ErrorAlert'

interface ConfirmDialogProps {
  title: string
  /** The explanation of the action. */
  children: ReactNode
  /** The label of the confirm button. */
  action: string
  isDangerous?: boolean
  /** Text that the user must type to confirm, such as the name of the table to drop. */
  phrase?: string
  /** False if other input in the dialog is still missing or invalid. */
  isComplete?: boolean
  /** Runs the action. If it fails, the dialog stays open and shows the error. */
  onConfirm: () => Promise<unknown>
  onClose: () => void
}

/** Asks for confirmation of an action that cannot be undone. */
export function ConfirmDialog({ title, children, action, isDangerous, phrase, isComplete = true, onConfirm, onClose }: ConfirmDialogProps) {
  const [typed, setTyped] = useState('')
  const { isBusy, error, run } = useAction()
  const isReady = isComplete && (phrase === undefined || typed === phrase)
  const confirm = async (event: FormEvent) => {
    event.preventDefault()
    if (!isReady || isBusy) {
      return
    }

    await run(async () => {
      await onConfirm()
      onClose()
    })
  }
  return (
    <Modal opened onClose={onClose} title={title} closeButtonProps={{ 'aria-label': 'Close' }}>
      <form onSubmit={event => void confirm(event)}>
        <Stack gap="sm">
          <div>{children}</div>
          {phrase !== undefined && (
            <TextInput
              label={
                <>
                  Type <b>{phrase}</b> to confirm
                </>
              }
              value={typed}
              onChange={event => setTyped(event.currentTarget.value)}
              data-autofocus
              autoComplete="off"
              spellCheck={false}
            />
          )}
          <ErrorAlert error={error} />
          <Group justify="flex-end" gap="xs">
            <Button variant="default" onClick={onClose}>
              Cancel
            </Button>
            <Button type="submit" {...(isDangerous && { color: 'red' })} disabled={!isReady} loading={isBusy} onClick={cancelSecondClick}>
              {action}
            </Button>
          </Group>
        </Stack>
      </form>
    </Modal>
  )
}
