import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { parseJson, toJson } from '../src/api/json'
import type { SqlValue } from '../src/api/types'
import { editedText, parse, shownText, typedOf } from '../src/components/typedValues'
import { withLocalTimes } from '../src/format'
import { addColumnsSql, newColumn } from '../src/pages/data/designer/definitions'
import { operations, requestOf } from '../src/pages/operations/operations'
import { check } from './property'

const text = fc.string({ unit: fc.oneof(fc.constantFrom('\r\n', '\n', '\r', '\0', '0', '"'), fc.string({ unit: 'binary', maxLength: 1 })) })
const integer = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(n => (Number.isSafeInteger(Number(n)) ? Number(n) : n))
const real = fc.double({ noNaN: true, noDefaultInfinity: true }).filter(n => !Object.is(n, -0))
const blob = fc.uint8Array().map(bytes => ({ base64: Buffer.from(bytes).toString('base64') }))

test('a value that is opened in the editor and applied stays the same', () => {
  const value = fc.oneof(fc.constant(null), text, integer, real, blob)
  check(
    fc.property(value, fc.constantFrom('', 'TEXT', 'INTEGER', 'REAL', 'BLOB'), (stored: SqlValue, type: string) => {
      expect(parse(typedOf(stored, { type }))).toEqual({ value: stored })
    }),
  )
})

test('JSON keeps every digit of an integer, and every character of a text next to it', () => {
  check(
    fc.property(integer, text, (number, string) => {
      expect(toJson([string, number])).toBe(`[${JSON.stringify(string)},${number}]`)
    }),
  )
  expect(toJson(['\x000\0', 1n])).toBe('["\\u00000\\u0000",1]')
  expect(parseJson(toJson([Infinity]))).toEqual([Infinity])
})

test('typing in a text changes none of its line ends', () => {
  check(
    fc.property(text, text, (before, after) => {
      fc.pre(!(before.endsWith('\r') && after.startsWith('\n')))
      expect(editedText(before + after, `${shownText(before)}§${shownText(after)}`)).toBe(`${before}§${after}`)
      expect(editedText(`${before}§${after}`, shownText(before) + shownText(after))).toBe(before + after)
    }),
  )
  expect(editedText('a\r\nb', 'a\nb\nc')).toBe('a\r\nb\r\nc')
})

test.each([
  ['TEXT', '01234', "'01234'"],
  ['TEXT', '+4930123', "'+4930123'"],
  ['VARCHAR(5)', 'true', "'true'"],
  ['TEXT', 'a ', "'a '"],
  ['TEXT', 'CURRENT_DATE', 'CURRENT_DATE'],
  ['BOOLEAN', 'true', 'true'],
  ['REAL', '1.5 ', '1.5'],
])('the default of a %s column, typed as %j, is %s', (type: string, defaultText: string, sql: string) => {
  const column = { ...newColumn(0), name: 'returning ', type, defaultText }
  expect(addColumnsSql('t', [column])).toEqual([`ALTER TABLE t ADD COLUMN "returning" ${type} DEFAULT ${sql}`])
})

test('an operation sends JSON as it was typed', () => {
  const data = '{"id":9007199254740993,"2024":1.0}'
  const { request } = requestOf(operations.find(o => o.command === 'INSERT')!, { table: 't', data })
  expect(toJson(request)).toBe(`{"command":"INSERT","table":"t","data":${data}}`)
})

test("a node's times are shown in the local time zone", () => {
  const time = new Date(2026, 0, 31, 9, 5).toISOString()
  expect(withLocalTimes(`It ends at ${time}.`)).toBe('It ends at 31 Jan 2026, 09:05:00.')
})

test.each([
  ['{"id": 1}', ['condition']],
  ['{ }', []],
])('with "All rows", the condition %s has the problems %j', (condition: string, keys: string[]) => {
  const { problems } = requestOf(operations.find(o => o.command === 'DELETE')!, { table: 't', condition, all: 'true' })
  expect(Object.keys(problems)).toEqual(keys)
})
