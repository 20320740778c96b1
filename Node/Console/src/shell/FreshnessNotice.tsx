import { Alert } from '@mantine/core'
import type { ReactElement } from 'react'
import { ReloadButton } from '../components/ReloadButton'
import { AlertIcon } from '../icons'
import { useConnectionState } from '../state/cluster'

/** Says that the page shows data which a node has returned without a majority. It stays after the outage, because that data does too. */
export function FreshnessNotice(): ReactElement | null {
  const freshness = useConnectionState('freshness')
  if (freshness === 'current') {
    return null
  }

  return (
    <Alert color="yellow" role="status" mb="md" icon={<AlertIcon />} title="This data may be old">
      {freshness === 'old' ? (
        'The node cannot reach a majority of the cluster, so the console shows the data that this node has. It may lack recent writes.'
      ) : (
        <>
          The cluster has a majority again, but this page may still show data that was read without one. <ReloadButton />
        </>
      )}
    </Alert>
  )
}
