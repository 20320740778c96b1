import { Alert } from '@mantine/core'
import { describe } from '../api/errors'
import { isPageAt } from '../api/origins'
import { NodeLink } from '../components/NodeLink'
import { AlertIcon, InfoIcon } from '../icons'
import { useConnection, useConnectionState, useNodes } from '../state/cluster'

/** Reports a switch to another node, or that the page cannot reach the selected node or any node. */
export function ConnectionNotice() {
  const connection = useConnection()
  const phase = useConnectionState('phase')
  const base = useConnectionState('base')
  const moved = useConnectionState('moved')
  const blocked = useConnectionState('blocked')
  const nodes = useNodes()
  if (phase === 'lost') {
    // The other nodes may well be up if the page has never been able to reach them.
    const obstacle = !isPageAt(nodes.map(n => n.origin))
      ? 'this page was opened through a tunnel or proxy'
      : location.protocol === 'https:' && 'the browser does not trust their certificates'
    return (
      <Alert color="red" role="alert" mb="md" icon={<AlertIcon />} title="No node is reachable">
        Retrying every second. The data below may be out of date.
        {nodes.length > 1 && obstacle && ` The other nodes may still be up: the console cannot switch to them if ${obstacle}.`}
      </Alert>
    )
  }

  if (blocked) {
    const { title, detail } = describe(blocked)
    return (
      <Alert
        color="yellow"
        role="alert"
        mb="md"
        icon={<AlertIcon />}
        title={title}
        withCloseButton
        closeButtonLabel="Dismiss"
        onClose={() => connection.forgetBlocked()}
      >
        {detail}
      </Alert>
    )
  }

  return (
    moved && (
      <Alert
        color="blue"
        role="status"
        mb="md"
        icon={<InfoIcon />}
        title={`Switched to node ${moved.to}`}
        withCloseButton
        closeButtonLabel="Dismiss"
        onClose={() => connection.forgetMove()}
      >
        {nodes.find(n => n.id === moved.from)?.reachable
          ? `This page lost its connection to node ${moved.from}.`
          : `Node ${moved.from} is not responding.`}{' '}
        You can continue to work.
        {base !== null && base !== window.location.origin && (
          <>
            {' '}
            Before you reload this page, <NodeLink href={`${base}/${window.location.hash}`}>open it on node {moved.to}</NodeLink>.
          </>
        )}
      </Alert>
    )
  )
}
