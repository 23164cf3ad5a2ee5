/**
 * Statements as pg_stat_statements tells them apart: constants are written as $1, $2, …, and what differs in them alone is one
 * statement.
 *
 *   SELECT * FROM t WHERE a = 5 AND b = 'x'      SELECT * FROM t WHERE a = $1 AND b = $2
 *
 * The id is a hash of the bound query without its constants, so that blanks and letters' cases make no difference. Very long
 * statements, of many rows mostly, are told apart by how they begin.
 */
import { hashCode } from '../../functions/hash.ts'
import type { Query } from '../../query.ts'
import { literalKey } from './literals.ts'
import type { PreparedStatement } from './prepared-statement.ts'

export interface StatementText {
  readonly id: number | bigint
  readonly text: string
}

/** Longer texts are cut. */
const longest = 4096
/** Characters of a statement that takes too long to look through. */
const veryLong = 32_768

/** A constant as it is written: a number, a string of any kind, NULL, TRUE, FALSE. */
const constant =
  /-?\s*(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?|e'(?:[^'\\]|''|\\[\s\S])*'|(?:[bxn]|u&)?'(?:[^']|'')*'|\$(\w*)\$[\s\S]*?\$\1\$|\w+/iy

/** What makes no other statement: places, and names that are given in it. */
const unseen = new Set(['at', 'name', 'alias'])

const made = new WeakMap<Query, StatementText>()

export function queryText(statement: PreparedStatement): StatementText {
  const query = statement.query!
  let known = made.get(query)
  if (known === undefined) {
    known = statement.text.length > veryLong ? beginning(statement.text) : describe(statement, query)
    made.set(query, known)
  }
  return known
}

function describe(statement: PreparedStatement, query: Query): StatementText {
  const { text, source, startByte, parameterTypes, lifted } = statement
  // Places are counted in bytes.
  const places = new Set(statement.listLiterals)
  const isConstant = (value: any) => value?.kind === 'const' || (lifted !== undefined && value?.kind === 'param')
  const shape = JSON.stringify(query, function (this: any, key, value) {
    if (unseen.has(key) && this.kind !== 'cte') return undefined
    if (!isConstant(value)) return value
    if (value.at !== undefined) places.add(value.at - startByte)
    return { kind: 'const', type: value.type }
  })
  if (lifted !== undefined) {
    const { items } = literalKey(text)!
    for (const { literal } of lifted.parameters) places.add(Buffer.byteLength(text.slice(0, items[literal].start)))
  }
  return {
    id: hashCode.hashtextextended(shape, 0),
    text: withoutConstants(source ?? text, places, parameterTypes.length),
  }
}

function beginning(text: string): StatementText {
  let number = 0
  return commandText(text.slice(0, longest).replace(/'(?:[^']|'')*(?:'|$)|\b\d[\d.]*/g, () => `$${++number}`))
}

function withoutConstants(text: string, places: ReadonlySet<number>, parameters: number): string {
  const bytes = Buffer.from(text).toString('latin1')
  let out = ''
  let from = 0
  let number = parameters
  for (const place of [...places].sort((a, b) => a - b)) {
    constant.lastIndex = place
    if (place < from || out.length > longest || !constant.test(bytes)) continue
    out += `${bytes.slice(from, place)}$${++number}`
    from = constant.lastIndex
  }
  return trimmed(Buffer.from(out + bytes.slice(from), 'latin1').toString())
}

function trimmed(text: string): string {
  return text.trim().replace(/\s*;$/, '').slice(0, longest)
}

/** Commands that are not queries are told apart by their texts, constants and all. */
export function commandText(text: string): StatementText {
  const own = trimmed(text)
  return { id: hashCode.hashtextextended(own, 0), text: own }
}
