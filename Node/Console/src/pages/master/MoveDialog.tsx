import { Stack, Text, TextInput } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import { useState } from 'react'
import { originOf } from '../../api/connection'
import type { MembersAnswer } from '../../api/types'
import { ConfirmDialog } from '../../components/ConfirmDialog'
import { useConnection } from '../../state/cluster'

interface MoveDialogProps {
  /** The member to change. */
  id: number
  members: readonly { readonly id: number; readonly address: string }[]
  onClose: () => void
}

/** Changes the address of a member. */
export function MoveDialog({ id, members, onClose }: MoveDialogProps) {
  const connection = useConnection()
  const recorded = originOf(members.find(m => m.id === id)?.address ?? '')
  const [text, setText] = useState(recorded)
  const address = readAddress(text)
  const owner = members.find(m => m.id !== id && originOf(m.address) === address)
  const problem =
    address === null ? 'Enter an address such as http://127.0.0.1:8080.' : owner ? `Node ${owner.id} already has this address.` : null
  const move = async () => {
    const { members: after } = await connection.request<MembersAnswer>('/cluster/members', { method: 'POST', body: { id, address } })
    notifications.show({ message: `Address of node ${id} changed to ${after.find(m => m.id === id)?.address ?? 'none'}` })
  }
  return (
    <ConfirmDialog
      title={`Change address of node ${id}`}
      action="Change address"
      isComplete={problem === null && address !== recorded}
      onConfirm={move}
      onClose={onClose}
    >
      <Stack gap="sm">
        <Text size="sm">
          All other nodes will connect to node {id} at this address. Run the node there, with its data directory. Until it is reachable, the
          other nodes continue without it.
        </Text>
        <TextInput
          label="Address"
          value={text}
          onChange={event => setText(event.currentTarget.value)}
          error={problem}
          data-autofocus
          autoComplete="off"
          spellCheck={false}
          inputMode="url"
        />
      </Stack>
    </ConfirmDialog>
  )
}

/** Reduces a URL to scheme, host and port. Null if it is invalid. */
function readAddress(text: string): string | null {
  const url = URL.parse(text.trim())
  return url !== null && (url.protocol === 'http:' || url.protocol === 'https:') ? url.origin : null
}
