import { Button } from '@mantine/core'
import { isPageAt } from '../api/origins'
import { useConnectionState, useNodes } from '../state/cluster'
import { NodeLink } from './NodeLink'

/** Reloads the page. If the node that served it is down, a reload would end in the browser's error page, so this links to another node. */
export function ReloadButton() {
  const base = useConnectionState('base')
  const node = useConnectionState('node')
  const reachable = useNodes().filter(n => n.reachable)
  return base === location.origin || isPageAt(reachable.map(n => n.origin)) ? (
    <Button size="compact-sm" variant="default" onClick={() => location.reload()}>
      Reload
    </Button>
  ) : (
    <NodeLink href={`${base}/${location.hash}`}>Open it on node {node}</NodeLink>
  )
}
