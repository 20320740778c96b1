import { StateEffect, StateField, type EditorState, type Extension } from '@codemirror/state'
import { Decoration, EditorView, type DecorationSet } from '@codemirror/view'
import type { Span } from './errorPlace'
import { splitStatements, statementAt, type StatementText } from '../../components/statements'

const currentLine = Decoration.line({ class: 'cm-sql-current' })
const errorMark = Decoration.mark({ class: 'cm-sql-error' })

const setError = StateEffect.define<Span | null>()

const statements = StateField.define<readonly StatementText[]>({
  create: state => splitStatements(state.doc.toString()),
  update: (value, { docChanged, newDoc }) => (docChanged ? splitStatements(newDoc.toString()) : value),
})

/** A line to the left of the statement that Ctrl+Enter runs. */
const current = EditorView.decorations.compute([statements, 'selection'], state => {
  const statement = state.selection.main.empty ? statementAtCursor(state) : undefined
  if (!statement) {
    return Decoration.none
  }

  const first = state.doc.lineAt(statement.from).number
  const last = state.doc.lineAt(statement.to).number
  return Decoration.set(Array.from({ length: last - first + 1 }, (_, i) => currentLine.range(state.doc.line(first + i).from)))
})

/** The position of the error that the node reported, until the text changes. */
const errors = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update: (marks, { effects, docChanged }) => {
    const set = effects.find(e => e.is(setError))
    return set
      ? set.value && set.value.to > set.value.from
        ? Decoration.set(errorMark.range(set.value.from, set.value.to))
        : Decoration.none
      : docChanged
        ? Decoration.none
        : marks
  },
  provide: field => EditorView.decorations.from(field),
})

/** Marks the current statement and errors. */
export const marks: Extension = [statements, current, errors]

/** Marks an error and scrolls to it; null removes the mark. */
export function markError(view: EditorView, span: Span | null): void {
  const isWithin = span !== null && span.to <= view.state.doc.length
  view.dispatch({
    effects: [setError.of(isWithin ? span : null), ...(isWithin ? [EditorView.scrollIntoView(span.from, { y: 'nearest' })] : [])],
  })
}

/** The selected statements, or the one at the cursor. Positions refer to the whole text. */
export function statementsToRun(state: EditorState): readonly StatementText[] {
  const { empty, from, to } = state.selection.main
  if (empty) {
    const statement = statementAtCursor(state)
    return statement ? [statement] : []
  }

  return splitStatements(state.sliceDoc(from, to)).map(s => ({ ...s, from: s.from + from, to: s.to + from, end: s.end + from }))
}

function statementAtCursor(state: EditorState): StatementText | undefined {
  return statementAt(state.doc.toString(), state.field(statements), state.selection.main.head)
}

/** All statements of the text. */
export function allStatements(state: EditorState): readonly StatementText[] {
  return state.field(statements)
}
