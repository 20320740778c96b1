import { Table, VisuallyHidden } from '@mantine/core'
import type { ReactNode } from 'react'

interface RightColumn {
  readonly name: string
  readonly align: 'right'
}

/** A right-aligned column, for numbers. */
export function right(name: string): RightColumn {
  return { name, align: 'right' }
}

interface ScrollTableProps {
  /** The accessible name. */
  label: string
  /** The column names; '' for a column of buttons. */
  columns: readonly (string | RightColumn)[]
  className?: string
  /** The rows. Each cell, except for buttons, has its column name as data-label. */
  children: ReactNode
}

/** A table that scrolls horizontally, also with the keyboard. On a phone, each row becomes a card. */
export function ScrollTable({ label, columns, className, children }: ScrollTableProps) {
  return (
    <Table.ScrollContainer
      minWidth={0}
      type="native"
      className={className ? `card-table ${className}` : 'card-table'}
      tabIndex={0}
      role="region"
      aria-label={label}
    >
      <Table verticalSpacing={6} horizontalSpacing="sm">
        <Table.Thead>
          <Table.Tr>
            {columns.map(column =>
              typeof column === 'string' ? (
                <Table.Th key={column}>{column || <VisuallyHidden>Actions</VisuallyHidden>}</Table.Th>
              ) : (
                <Table.Th key={column.name} ta={column.align}>
                  {column.name}
                </Table.Th>
              ),
            )}
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>{children}</Table.Tbody>
      </Table>
    </Table.ScrollContainer>
  )
}
