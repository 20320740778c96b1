import { useEffect, useRef } from 'react'
import { rowsText } from '../../format'
import type { Outcome, Run } from './run'

const healths: Partial<Record<Outcome['kind'], string>> = { done: 'good', failed: 'bad', running: 'warn' }

/** The statements of a run with their outcomes. Selects the result to show. */
export function RunList({ run, chosen, onChoose }: { run: Run; chosen: number; onChoose: (index: number) => void }) {
  const list = useRef<HTMLUListElement>(null)
  useEffect(() => {
    list.current?.children[chosen]?.scrollIntoView({ block: 'nearest' })
  }, [chosen])
  return (
    <ul ref={list} className="sql-run-list" aria-label="Statements">
      {run.statements.map(({ statement, outcome, answered }, i) => (
        <li key={i}>
          <button type="button" className="sql-run-item" aria-pressed={i === chosen} onClick={() => onChoose(i)}>
            <span className="dot" data-health={answered?.isTentative ? 'warn' : healths[outcome.kind]} aria-hidden="true" />
            <code>{statement.text.replace(/\s+/g, ' ')}</code>
            <span>{describe(outcome) + (answered?.isTentative ? ', in the outbox' : '')}</span>
          </button>
        </li>
      ))}
    </ul>
  )
}

function describe(outcome: Outcome): string {
  switch (outcome.kind) {
    case 'done':
      return outcome.result
        ? rowsText(outcome.result.rows.length)
        : outcome.rowsAffected === null
          ? 'done'
          : `${rowsText(outcome.rowsAffected)} changed`
    case 'skipped':
      return 'not run'
    case 'undone':
      return 'rolled back'
    default:
      return outcome.kind
  }
}
