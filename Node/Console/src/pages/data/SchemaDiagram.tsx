import { ActionIcon, Group } from '@mantine/core'
import { useElementSize } from '@mantine/hooks'
import { useMemo, useRef, useState, type PointerEvent } from 'react'
import type { Table } from '../../api/types'
import { EmptyState } from '../../components/EmptyState'
import { MinusIcon, PlusIcon } from '../../icons'
import { hrefOf } from '../../state/route'
import { diagramOf, headPx, rowPx, type TableBox } from './diagramLayout'
import type { ForeignKey } from './foreignKeys'

const marginPx = 24
const zoomStep = 1.25
const [zoomMin, zoomMax] = [0.2, 2]

interface SchemaDiagramProps {
  database: string
  tables: readonly Table[]
  keys: readonly ForeignKey[]
}

/** The tables of a database and their foreign keys. A click opens a table, and dragging moves the picture. */
export default function SchemaDiagram({ database, tables, keys }: SchemaDiagramProps) {
  const diagram = useMemo(() => diagramOf(tables.filter(t => t.kind === 'table' && t.problem === null), keys), [tables, keys])
  const { ref: measured, width } = useElementSize()
  const scroller = useRef<HTMLDivElement>(null)
  const [zoom, setZoom] = useState<number | null>(null)
  const [active, setActive] = useState<string | null>(null)
  if (diagram.boxes.length === 0) {
    return <EmptyState title="No tables">The diagram shows tables and their foreign keys.</EmptyState>
  }

  // At first, the whole width is visible, but the text stays readable.
  const scale = zoom ?? Math.max(0.7, Math.min(1, (width - 1) / (diagram.width + 2 * marginPx)))
  const change = (factor: number) => setZoom(Math.max(zoomMin, Math.min(zoomMax, scale * factor)))
  const pan = (event: PointerEvent<HTMLDivElement>) => {
    if (event.pointerType === 'mouse' && event.buttons === 1) {
      scroller.current?.scrollBy(-event.movementX, -event.movementY)
    }
  }
  const isActive = ({ table, parent }: ForeignKey) => active === table || active === parent
  return (
    <div ref={measured} className="diagram">
      <div ref={scroller} className="diagram-scroll" tabIndex={0} role="region" aria-label="Diagram" onPointerMove={pan}>
        <svg
          width={(diagram.width + 2 * marginPx) * scale}
          height={(diagram.height + 2 * marginPx) * scale}
          viewBox={`${-marginPx} ${-marginPx} ${diagram.width + 2 * marginPx} ${diagram.height + 2 * marginPx}`}
        >
          {diagram.lines.map(({ key, path }) => (
            <path key={`${key.table} ${key.columns.join()}`} className="diagram-line" d={path} data-active={isActive(key) || undefined} />
          ))}
          {diagram.boxes.map(box => (
            <Box key={box.table.name} database={database} box={box} keys={keys} onActive={setActive} />
          ))}
        </svg>
      </div>
      <Group gap={4} className="diagram-tools">
        <ActionIcon variant="default" aria-label="Zoom out" onClick={() => change(1 / zoomStep)}>
          <MinusIcon size={16} />
        </ActionIcon>
        <ActionIcon variant="default" aria-label="Zoom in" onClick={() => change(zoomStep)}>
          <PlusIcon size={16} />
        </ActionIcon>
      </Group>
    </div>
  )
}

interface BoxProps {
  database: string
  box: TableBox
  keys: readonly ForeignKey[]
  onActive: (table: string | null) => void
}

function Box({ database, box: { table, columns, hidden, x, y, width, height }, keys, onActive }: BoxProps) {
  const own = keys.filter(k => k.table === table.name)
  const parents = [...new Set(own.map(k => k.parent))]
  const typeOf = (c: (typeof columns)[number]) => (c.primary_key ? 'key' : c.type.toLowerCase().replace(/\(.*/, ''))
  const rest = hidden > 0 ? [`and ${hidden} more`] : []
  const visibleText = [table.name, ...columns.map(c => `${c.name} ${typeOf(c)}`.trim()), ...rest].join(', ')
  return (
    <a
      href={hrefOf('data', database, table.name)}
      className="diagram-table"
      aria-label={parents.length === 0 ? visibleText : `${visibleText}, refers to ${parents.join(', ')}`}
      draggable={false}
      onPointerEnter={() => onActive(table.name)}
      onPointerLeave={() => onActive(null)}
      onFocus={() => onActive(table.name)}
      onBlur={() => onActive(null)}
    >
      <svg x={x} y={y} width={width} height={height} aria-hidden="true">
        <rect className="diagram-box" x={0.5} y={0.5} width={width - 1} height={height - 1} rx={4} />
        <text className="diagram-name" x={10} y={headPx - 9}>
          {table.name}
        </text>{' '}
        <line x1={0} x2={width} y1={headPx - 0.5} y2={headPx - 0.5} />
        {/* The spaces are not drawn. They separate the words in the link's text. */}
        {columns.flatMap((c, i) => [
          <g key={c.name} data-key={c.primary_key || own.some(k => k.columns.includes(c.name)) || undefined}>
            <text x={10} y={headPx + i * rowPx + 14}>
              {c.name}
            </text>{' '}
            <text className="diagram-type" x={width - 8} y={headPx + i * rowPx + 14}>
              {typeOf(c)}
            </text>
          </g>,
          ' ',
        ])}
        {hidden > 0 && (
          <text x={10} y={headPx + columns.length * rowPx + 14}>
            {rest}
          </text>
        )}
      </svg>
    </a>
  )
}
