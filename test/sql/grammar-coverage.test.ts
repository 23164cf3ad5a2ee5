/** Generated from the grammar's node types: each node, field and enum value is read, ignored for a reason, or rejected. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { checkSyntax } from '../../src/sql/parse/check-syntax.ts'
import type { Node } from '../../src/sql/parse/parser.ts'
import { enumValues, ignoredFields, readFields } from '../../src/sql/parse/supported-nodes.ts'
import { recordFieldReads } from './field-reads.ts'

const root = join(import.meta.dirname, '../..')
const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const pairs = (text: string, pattern: RegExp): [string, string][] =>
  [...text.matchAll(pattern)].map((m) => [m[1], m[2]])
const words = (list: string): string[] => list.match(/[\w.:]+/g) ?? []

const nodes = new Map(
  pairs(read('node_modules/@pgsql/types/types.d.ts'), /interface (\w+) \{(.*?)\}/gs).map(([type, body]) => [
    type,
    new Map(pairs(body, /(\w+)\?: (.+);/g)),
  ]),
)
const enums = new Map(pairs(read('node_modules/@pgsql/types/enums.d.ts'), /type (\w+) = (.*);/g))
const ignored = ignoredFields.flatMap(({ fields }) => words(fields))
const listed = Object.entries(readFields).flatMap(([type, fields]) =>
  words(fields).map((field) => ({ type, name: field.split(':')[0], of: field.split(':').at(1) })),
)

function assertRejected(type: string, node: object): void {
  const nested = { SelectStmt: { larg: { targetList: [{ ResTarget: { val: { [type]: node } } }] } } }
  assert.throws(
    () => checkSyntax(nested as Node, 'db'),
    { code: 'feature_not_supported' },
    JSON.stringify({ [type]: node }),
  )
}

test('every node and field that is not listed is rejected', () => {
  assert.ok(nodes.size > 250)
  const known = new Set([...ignored, ...listed.map(({ type, name }) => `${type}.${name}`)])
  for (const [type, fields] of nodes) {
    if (!(type in readFields)) assertRejected(type, {})
    for (const name of [...fields.keys(), 'ofALaterVersion'])
      if (!/(^|_)location$/.test(name) && !known.has(`${type}.${name}`)) assertRejected(type, { [name]: true })
  }
})

test('every enum value that is not listed is rejected', () => {
  for (const { type, name, of = '' } of listed) {
    if (!enums.has(of)) continue
    const [all, known] = [words(enums.get(of)!), words(enumValues[of])]
    for (const value of known) assert.ok(all.includes(value), value)
    for (const value of [...all, 'OF_A_LATER_VERSION'])
      if (!known.includes(value)) assertRejected(type, { [name]: value })
  }
})

test('the listed fields exist in the grammar, with their types', () => {
  for (const { type, name, of } of listed) {
    const declared = nodes.get(type)?.get(name)
    assert.ok(declared !== undefined && !ignored.includes(`${type}.${name}`), `${type}.${name}`)
    assert.equal(of, nodes.has(declared) || enums.has(declared) ? declared : undefined, `${type}.${name}`)
    assert.ok(of === undefined || of in readFields || of in enumValues, of)
  }
  for (const [type, name] of ignored.map((field) => field.split('.')))
    assert.ok(nodes.get(type)?.has(name), `${type}.${name}`)
})

test('each field that is listed as read is read from a node of its type', async (t) => {
  await using db = await open(':memory:')
  const reads = recordFieldReads(t, nodes)
  const unexpected: string[] = []
  for (const line of read('test/sql/grammar-coverage.sql').match(/^\w.*/gm)!) {
    const [sql, sqlstate] = line.split(' -- ')
    const error = await db.script(sql).then(
      () => undefined,
      (error) => error,
    )
    if (error?.sqlstate !== sqlstate) unexpected.push(`${sql}: ${error?.sqlstate} ${error}`)
  }
  // parser.ts makes the node of SELECT INTO itself. The corpus expects the error that this field causes.
  const synthetic = 'CreateTableAsStmt.is_select_into'
  const unread = listed
    .map(({ type, name }) => `${type}.${name}`)
    .filter((field) => field !== synthetic && !reads.has(field))
  assert.deepEqual({ unexpected, unread }, { unexpected: [], unread: [] })
})
