import { Alert } from '@mantine/core'
import { useEffect } from 'react'
import { isPageAt } from '../api/origins'
import { isAllowed } from '../api/policy'
import { ReloadButton } from '../components/ReloadButton'
import { InfoIcon } from '../icons'
import { useConnectionState, useNodes } from '../state/cluster'
import { reloadIfHarmless } from '../state/reload'

/**
 * The content security policy blocks a node that has joined or moved since the page was loaded, and only a reload renews the policy. This
 * reloads the page if that is harmless, and otherwise offers a reload.
 */
export function NewNodeNotice() {
  const nodes = useNodes()
  const isLive = useConnectionState('phase') === 'live'
  const isAtOwnNode = useConnectionState('base') === location.origin
  // Through a tunnel or proxy, the page cannot use the other nodes anyway.
  const blocked = isLive && isPageAt(nodes.map(n => n.origin)) ? nodes.filter(n => !isAllowed(n.origin)) : []
  const ids = blocked.map(n => n.id).join(', ')
  useEffect(() => {
    if (ids !== '' && isAtOwnNode) {
      reloadIfHarmless()
    }
  }, [ids, isAtOwnNode])
  if (ids === '') {
    return null
  }

  return (
    <Alert color="blue" role="status" mb="md" icon={<InfoIcon />} title={`Reload this page to use node${blocked[1] ? 's' : ''} ${ids}`}>
      The page can only connect to the addresses that the cluster had when it was loaded. A reload clears query results and forms.{' '}
      <ReloadButton />
    </Alert>
  )
}
