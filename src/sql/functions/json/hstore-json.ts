/** hstore as JSON: an object of strings, or, loosely, with numbers and booleans where values look like them. */
import type { Hstore } from '../../types/extensions/hstore.ts'
import { type Jsonb, jsonNull, objectOf, quoteJson } from '../../types/json/jsonb.ts'
import { parseNumeric } from '../../types/number/numeric.ts'

const number = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i
const booleans: Readonly<Record<string, boolean>> = { t: true, f: false }

/** As it stands in JSON; undefined: as a string. */
function literal(value: string | null, loose: boolean): string | undefined {
  if (value === null) return 'null'
  if (!loose) return undefined
  return booleans[value]?.toString() ?? (number.test(value) ? value : undefined)
}

export function hstoreJson({ keys, values }: Hstore, loose: boolean): string {
  const pairs = keys.map((key, i) => `${quoteJson(key)}: ${literal(values[i], loose) ?? quoteJson(values[i]!)}`)
  return `{${pairs.join(', ')}}`
}

export function hstoreJsonb({ keys, values }: Hstore, loose: boolean): Jsonb {
  const plain = (value: string | null): Jsonb => {
    if (value === null) return jsonNull
    return literal(value, loose) === undefined ? value : (booleans[value] ?? parseNumeric(value)!)
  }
  return objectOf(keys, values.map(plain))
}
