import { Select } from '@mantine/core'
import { useNodes } from '../../state/cluster'
import type { SqlTab } from './useTabs'

interface TargetChoiceProps {
  tab: SqlTab
  databases: readonly string[]
  onChange: (change: Partial<SqlTab>) => void
}

/** Selects the database, node and read consistency of a tab. */
export function TargetChoice({ tab, databases, onChange }: TargetChoiceProps) {
  const nodes = useNodes()
  return (
    <>
      <Select
        className="sql-wide"
        aria-label="Database"
        w={150}
        searchable={databases.length > 10}
        value={tab.database}
        data={[...new Set([...databases, tab.database])]}
        onChange={database => database !== null && onChange({ database })}
      />
      <Select
        className="sql-wide"
        aria-label="Node"
        w={150}
        value={tab.node === null ? '' : String(tab.node)}
        data={[
          { value: '', label: 'Any node' },
          ...nodes.map(n => ({
            value: String(n.id),
            label: `Node ${n.id}${n.role === 'master' ? ' (master)' : ''}`,
            disabled: !n.reachable,
          })),
        ]}
        onChange={value => onChange({ node: value ? Number(value) : null })}
      />
      <Select
        className="sql-wide"
        aria-label="Read consistency"
        w={150}
        value={tab.consistency}
        data={[
          { value: 'leased', label: 'Current reads' },
          { value: 'local', label: 'Local reads' },
          { value: 'strong', label: 'Strong reads' },
          { value: 'tentative', label: 'Offline mode' },
        ]}
        onChange={value => onChange({ consistency: value === 'local' || value === 'strong' || value === 'tentative' ? value : 'leased' })}
      />
    </>
  )
}
