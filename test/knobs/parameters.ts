/** Turns the literals of a statement into parameters, and varies their values. */
import { parse } from '../../src/sql/parse/parser.ts'
import type { SimRandom } from '../../src/testing/sim-random.ts'

export interface Parameterized {
  readonly text: string
  readonly values: readonly string[]
}

type Tree = { readonly [field: string]: Tree | undefined }

const literal = /^(?:'(?:[^']|'')*'(?!\s*')|(?:\d+(?:\.\d+)?|true|false)(?![\w.]))/i

/** Returns the byte offsets of the constants for which the grammar also accepts a parameter. */
function constantsOf(tree: Tree | undefined): number[] {
  if (typeof tree !== 'object' || tree === null) return []
  if (tree.A_Const !== undefined) return [Number(tree.A_Const.location)]
  const isPosition = tree.SortBy?.node?.A_Const !== undefined
  const isTypedLiteral = Number(tree.TypeCast?.typeName?.location) < Number(tree.TypeCast?.arg?.A_Const?.location)
  if (isPosition || isTypedLiteral) return []
  return Object.entries(tree).flatMap(([field, child]) => {
    if (field === 'typmods' || field === 'cycle_clause') return []
    if (field !== 'groupClause' && field !== 'distinctClause') return constantsOf(child)
    return Object.values(child!).flatMap((item) => (item!.A_Const === undefined ? constantsOf(item) : []))
  })
}

function castOf(token: string): string {
  if (token.startsWith("'")) return ''
  return /^\d{1,9}$/.test(token)
    ? '::int4'
    : /^\d{1,18}$/.test(token)
      ? '::int8'
      : /^\d/.test(token)
        ? '::numeric'
        : '::bool'
}

export function parameterize(sql: string): Parameterized {
  const bytes = Buffer.from(sql)
  const tokens: string[] = []
  let [text, done] = ['', 0]
  for (const at of constantsOf(parse(sql)[0].node as Tree).sort((a, b) => a - b)) {
    const token = at < done ? undefined : literal.exec(bytes.toString('utf8', at))?.[0]
    if (token === undefined) continue
    // Grouped expressions must stay equal to those of the select list.
    const known = /group by|distinct/i.test(sql) ? tokens.indexOf(token) + 1 : 0
    text += `${bytes.toString('utf8', done, at)}($${known || tokens.push(token)}${castOf(token)})`
    done = at + Buffer.byteLength(token)
  }
  const values = tokens.map((token) => (token.startsWith("'") ? token.slice(1, -1).replaceAll("''", "'") : token))
  return { text: text + bytes.toString('utf8', done), values }
}

/** Returns nearby values, most of which are still valid for their types, and some nulls. */
export function otherValues(values: readonly string[], random: SimRandom): (string | null)[] {
  const changed = random.below(Math.max(1, values.length))
  return values.map((value, i) => {
    if (i !== changed && random.chance(0.6)) return value
    if (random.chance(0.25)) return null
    if (/^(true|false)$/i.test(value)) return String(value.toLowerCase() === 'false')
    return /\d/.test(value) ? value.replace(/\d(?!\d)/, (digit) => String((Number(digit) % 9) + 1)) : value.slice(1)
  })
}
