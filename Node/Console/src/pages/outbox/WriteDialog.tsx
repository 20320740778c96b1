import { Checkbox, Modal, Stack, Text } from '@mantine/core'
import { useState } from 'react'
import type { Connection } from '../../api/connection'
import { ApiError } from '../../api/errors'
import { toJson } from '../../api/json'
import type { OutboxAnswer, OutboxWrite } from '../../api/types'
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

/** For the conflicts that an operator can override, by their codes: the parameter of the retry, and what it means. */
const overrides: Partial<Record<string, { parameter: string; label: string; description: string }>> = {
  unexpected_keys: {
    parameter: 'accept_keys',
    label: 'Accept other keys',
    description: 'Later writes that contain the old keys are not changed, and may refer to other rows.',
  },
  unexpected_rows: {
    parameter: 'accept_keys',
    label: 'Accept fewer rows',
    description: 'It may also get other keys. A number that the client has required with expected_rows still applies.',
  },
  schema_changed: {
    parameter: 'accept_schema',
    label: 'Accept the new schema',
    description: 'Check its statements first. SQLite reads the quoted name of a column that no longer exists as a text.',
  },
}

/** Shows an offline write with both of its results, and asks before it is retried or discarded. */
export function WriteDialog({ write, action, base, onDone, onClose }: WriteDialogProps) {
  const connection = useConnection()
  const [accepts, setAccepts] = useState(false)
  const [isForAll, setForAll] = useState(false)
  const [takesOver, setTakesOver] = useState(false)
  if (action === 'Details') {
    return (
      <Modal opened onClose={onClose} title="Offline write" closeButtonProps={{ 'aria-label': 'Close' }}>
        <Details write={write} />
      </Modal>
    )
  }

  const isRetry = action === 'Retry'
  const override = isRetry ? overrides[write.conflict?.code ?? ''] : undefined
  const confirm = async () => {
    const params = new URLSearchParams({ database: write.database, ...(accepts && override && { [override.parameter]: 'true' }) })
    params.set(isForAll ? 'all' : 'id', isForAll ? 'true' : write.id)
    if (isRetry && isForAll && takesOver) {
      params.set('take_over', 'true')
    }

    await connection.request(`/outbox/${isRetry ? 'retry' : 'discard'}?${params}`, { method: 'POST', base })
    onDone()
    if (isRetry) {
      await checkRetry(connection, base, write)
    }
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
        {isRetry && isForAll && (
          <Checkbox
            label="Take over writes (take_over)"
            description="Commits them with your token, even if their own token was revoked or their database was replaced."
            checked={takesOver}
            onChange={event => setTakesOver(event.currentTarget.checked)}
          />
        )}
        {override && (
          <Checkbox
            label={override.label}
            description={override.description}
            checked={accepts}
            onChange={event => setAccepts(event.currentTarget.checked)}
          />
        )}
      </Stack>
    </ConfirmDialog>
  )
}

const checksMax = 25
const checkMs = 200

/** The node submits a retried write after it has responded. Waits a few seconds for the outcome, and throws if that is a conflict. */
async function checkRetry(connection: Connection, base: string, { database, id }: OutboxWrite): Promise<void> {
  for (let count = 0; count < checksMax; count++) {
    const [write] = (await connection.request<OutboxAnswer>(`/outbox?${new URLSearchParams({ database, id })}`, { base })).writes
    if (write?.conflict) {
      throw new ApiError(409, { code: 'conflict', title: 'The retry caused a conflict again', detail: write.conflict.detail })
    }

    if (write?.state !== 'waiting') {
      return
    }

    await new Promise(done => setTimeout(done, checkMs))
  }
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
