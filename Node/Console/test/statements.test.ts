import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Database } from '../src/api/types'
import { splitStatements, statementAt } from '../src/components/statements'
import { dangerOf } from '../src/pages/sql/dangers'
import { fieldsOf, valuesFor } from '../src/pages/sql/parameters'
import { check } from './property'

/** The statement at the | in a script. */
function at(script: string): string | undefined {
  const sql = script.replace('|', '')
  return statementAt(sql, splitStatements(sql), script.indexOf('|'))?.text
}

test.each([
  ['SELECT 1; |\nDELETE FROM t', 'SELECT 1'],
  ['SELECT 1; -- check first|\nDELETE FROM t', 'SELECT 1'],
  ['SELECT 1;|SELECT 2', 'SELECT 1'],
  ['SELECT 1; |SELECT 2', 'SELECT 2'],
  ['SELECT 1;\n|  SELECT 2', 'SELECT 2'],
  ['SELECT 1;\n|\nDELETE FROM t', undefined],
  ['|-- title\nSELECT 1', 'SELECT 1'],
  ['SELECT 1;\n\n|', 'SELECT 1'],
  ['|', undefined],
])('the cursor in %j selects %j', (script: string, statement: string | undefined) => {
  expect(at(script)).toBe(statement)
})

test('the cursor selects the statement of its lines, whatever surrounds it', () => {
  const piece = fc.record({
    gap: fc.constantFrom('', '\n', '-- a; b\n', '/* ;\n */\n'),
    indent: fc.constantFrom('', '  ', '/* ; */ '),
    text: fc.constantFrom(
      "SELECT ';--'",
      'DELETE FROM "a;b"\n\nWHERE [c;] -- ;\n= 1',
      "SELECT 'it''s\n;', CASE 1 WHEN 1 THEN 2 END",
      'CREATE TRIGGER t AFTER INSERT ON a BEGIN\nDELETE FROM b;\nEND',
    ),
    tail: fc.constantFrom(';', '; ', ';;', " ; -- it's; done", '; /* x */ '),
  })
  check(
    fc.property(fc.array(piece, { minLength: 1, maxLength: 5 }), fc.nat(), fc.nat(), (pieces, n, offset) => {
      const lines = pieces.map(p => `${p.gap}${p.indent}${p.text}${p.tail}\n`)
      const [sql, index] = [lines.join(''), n % pieces.length]
      const { gap } = pieces[index]!
      const position = lines.slice(0, index).join('').length + gap.length + (offset % (lines[index]!.length - gap.length))
      const statements = splitStatements(sql)
      expect(statements.map(s => s.text)).toEqual(pieces.map(p => p.text))
      expect(statementAt(sql, statements, position)).toBe(statements[index])
    }),
  )
})

test('statements share named parameters, but not the others', () => {
  const script = splitStatements('SELECT ?, :a; SELECT ?; SELECT @a, :constructor')
  const fields = fieldsOf(script)
  expect(fields.map(f => f.label)).toEqual(['?1 in statement 1', ':a', '?1 in statement 2', ':constructor'])
  const typed = Object.fromEntries(fields.slice(0, 3).map((f, i) => [f.key, { kind: 'number' as const, text: String(i) }]))
  expect(script.map(s => valuesFor(s, script, typed))).toEqual([[0, 1], [2], { a: 1, constructor: null }])
})

test.each([
  ['SELECT $2, $1, $2', ['$1', '$2']],
  ['SELECT :1, @2, ?1', [':1', '@2']],
  ['SELECT $1, $0', ['$0', '$1']],
  ['SELECT $1; SELECT $1', ['$1 in statement 1', '$1 in statement 2']],
  ["SELECT a$1, '$2', :3rd", [':3rd']],
  ['SELECT :नाम, :prix€, €$b', [':नाम', ':prix€']],
])('%j has the inputs %j', (sql: string, labels: string[]) => {
  expect(fieldsOf(splitStatements(sql)).map(f => f.label)).toEqual(labels)
})

test.each(['EXPLAIN', 'explain query plan'])('the body of a trigger is not a statement after %s', (prefix: string) => {
  const sql = `${prefix} CREATE TEMP TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; DELETE FROM t WHERE a; END`
  expect(splitStatements(sql).map(s => s.text)).toEqual([sql])
})

test.each([
  ['ग्राहक', 'ग्राहक'],
  ['"27"" screens"', '27" screens'],
  ['[a""b]', 'a""b'],
])('the confirmation of DROP TABLE %s finds the table, to count its rows and cascades', (sql: string, name: string) => {
  const databases = [{ name: 'main', tables: [{ name }] }] as Database[]
  expect(dangerOf(`DROP TABLE ${sql}`, 'main', databases)).toMatchObject({ emptied: name, countQuery: `SELECT count(*) FROM ${sql}` })
})
