import { Switch } from '@mantine/core'
import { notifications } from '@mantine/notifications'
import type { SharedSettings } from '../../api/types'
import { useConnection } from '../../state/cluster'
import { usePoll } from '../../state/request'
import { useSession } from '../../state/session'

/** Allows all nodes, or only the master, to change the schema. */
export function SchemaPolicySwitch() {
  const connection = useConnection()
  const session = useSession()
  const { data, reload } = usePoll<SharedSettings>('/cluster/settings', 2000)
  const change = async (isForAll: boolean) => {
    try {
      const body: SharedSettings = { schema_changes: isForAll ? 'forward' : 'master' }
      await connection.request<SharedSettings>('/cluster/settings', { method: 'PUT', body })
    } catch (error) {
      notifications.show({ color: 'red', message: error instanceof Error ? error.message : String(error) })
    }

    reload()
  }
  return (
    <Switch
      m="sm"
      label="All nodes accept schema changes"
      description="If the master does not respond for 30 seconds, the leader becomes the master."
      checked={data?.schema_changes === 'forward'}
      disabled={data === null || !session.can('admin')}
      onChange={event => void change(event.currentTarget.checked)}
    />
  )
}
