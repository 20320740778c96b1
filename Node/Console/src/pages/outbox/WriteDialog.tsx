import { Checkbox, Modal, Stack, Text } from '@mantine/core'
import { useState } from 'react'
import { toJson } from '../../api/json'
import type { OutboxWrite } from '../../api/types'
import { CodeBlock } from '../../components/CodeBlock'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { useConnection } from '../../state/cluster'

export type Action = 'Retry' | 'Discard' | 'Details'

interface WriteDialogProps {
  write: OutboxWrite
  action: Action
  /** The origin of the node that has the write. */
  base: string
  onDone: () => void
  onClose: () => void
}

export function sqlOf(write: OutboxWrite): string {
  return write.statements.map(statement => statement.query).join(';\n')
}

/** Shows an offline write with both of its results, and asks before it is retried or discarded. */
export function WriteDialog({ write, action, base, onDone, onClose }: WriteDialogProps) {
  const connection = useConnection()
  const [acceptsKeys, setAcceptsKeys] = useState(false)
  const [isForAll, setForAll] = useState(false)
  if (action === 'Details') {
    return (
      <Modal opened onClose={onClose} title="Offline write" closeButtonProps={{ 'aria-label': 'Close' }}>
        <Details write={write} />
      </Modal>
    )
  }

  const isRetry = action === 'Retry'
  const confirm = async () => {
    const params = new URLSearchParams({ database: write.database, ...(acceptsKeys && { accept_keys: 'true' }) })
    params.set(isForAll ? 'all' : 'id', isForAll ? 'true' : write.id)
    await connection.request(`/outbox/${isRetry ? 'retry' : 'discard'}?${params}`, { method: 'POST', base })
    onDone()
  }
  return (
    <ConfirmDialog title={`${action} this write?`} action={action} isDangerous={!isRetry} onConfirm={confirm} onClose={onClose}>
      <Stack gap="xs">
        <Text size="sm">
          {isRetry
            ? 'It is submitted again with your permissions. Remove the cause of the conflict first.'
            : 'It is deleted, and never executed. If it is a conflict, the writes behind it continue: discard those that need it first.'}
        </Text>
        <Details write={write} />
        <Checkbox
          label={`Also all other conflicts of ${write.database}, and the writes behind them`}
          checked={isForAll}
          onChange={event => setForAll(event.currentTarget.checked)}
        />
        {isRetry && write.conflict?.code === 'unexpected_keys' && (
          <Checkbox
            label="Accept other keys"
            description="Later writes that contain the old keys are not changed, and may refer to other rows."
            checked={acceptsKeys}
            onChange={event => setAcceptsKeys(event.currentTarget.checked)}
          />
        )}
      </Stack>
    </ConfirmDialog>
  )
}

function Details({ write }: { write: OutboxWrite }) {
  const statements = write.statements.map(({ query, params }) => (params ? `${query}\n-- ${toJson(params)}` : query))
  return (
    <Stack gap="xs">
      <Text size="sm" c="dimmed" style={{ overflowWrap: 'anywhere' }}>
        {write.id}, from {write.token && `${write.token} at `}
        {write.client}
      </Text>
      <CodeBlock text={statements.join('\n')} label="Statements" maxHeight={200} />
      <Text size="sm">Its client was told:</Text>
      <CodeBlock text={write.tentative_results.map(result => toJson(result)).join('\n')} label="Tentative results" maxHeight={120} />
      {write.conflict && <Text size="sm">The cluster has answered: {write.conflict.detail}</Text>}
    </Stack>
  )
}
