import { Alert } from '@mantine/core'
import type { MissingNode } from '../../api/types'

/** Says which nodes a list lacks. */
export function MissingNodes({ nodes = [] }: { nodes: readonly MissingNode[] | undefined }) {
  return (
    nodes.length > 0 && (
      <Alert color="yellow" p="xs">
        {nodes.map(({ node, detail }) => (
          <div key={node}>
            Node {node} is missing from this list. {detail}
          </div>
        ))}
      </Alert>
    )
  )
}
