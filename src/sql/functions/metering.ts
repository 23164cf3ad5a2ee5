/** Runs built-in functions under the effort budget (base/effort.ts), and charges it for their arguments and results. */
import { Effort } from '../../base/index.ts'
import { SqlArray } from '../types/container/array.ts'
import { byteaOid } from '../types/oids.ts'
import type { TypeContext, Value } from '../types/type.ts'
import type { CallSite, FunctionCode, FunctionRow } from './function.ts'

/** Bytes reserved for each character or byte of an argument. A function may split it, or build its result piece by piece. */
const splitBytes = 32
/** The same for the functions of `flat`. */
const flatBytes = 2

/** Functions that allocate no object per character. test/sql/effort checks each of them. */
const flat = new RegExp(
  `^(${[
    '(text|bpchar|bytea)(octet)?len|bit_length.*|(text|bytea)(cat|pos|send|overlay.*|_substr.*|_larger|_smaller)',
    'text_(left|right|starts_with|concat|concat_ws)|(any)?textanycat|anytextcat|[blr]trim1?|[lr]pad.*|repeat|upper|lower|ascii',
    '(text|bytea)n?like|md5_.*|sha\\d+_bytea|pg_(digest|hmac)|hash(text|varlena|bpchar).*|bytea[GS]et(Bit|Byte)',
    'varchar|bpchar|pg_typeof|pg_column_size|pg_num_(non)?nulls|pg_convert_(to|from)|binary_(en|de)code',
  ].join('|')})$`,
)

/** Comparisons and basic arithmetic allocate little and run for each row, so they skip the budget. */
const unmetered = /(eq|ne|lt|le|gt|ge|cmp)$/
const arithmetic = /^numeric_(add|sub|mul|div|uminus|abs)$/

/** Returns `code`, running under the budget if the call takes or returns a value of variable length. */
export function meterFunction(
  row: FunctionRow,
  site: CallSite,
  context: TypeContext,
  code: FunctionCode,
): FunctionCode {
  const { source, name, result } = row
  const isComparison = unmetered.test(name) && site.argTypes.length === 2 && (result === 16 || name.endsWith('cmp'))
  if ((isComparison && !/like$|regex/.test(name)) || arithmetic.test(source)) return code
  if (![...site.argTypes, site.resultType].some((oid) => context.types.type(oid).length < 0)) return code
  const isFlat = flat.test(source) || (result === byteaOid && source.endsWith('send'))
  return meter(context, code, isFlat ? flatBytes : splitBytes)
}

/** @param bytesPerUnit reserved for each character or byte of the arguments */
export function meter(context: TypeContext, code: FunctionCode, bytesPerUnit = splitBytes): FunctionCode {
  const effort = new Effort(context.limits)
  return (...args: Value[]) => {
    if (!effort.enter()) return code(...args)
    try {
      let units = 0
      let items = 0
      for (let i = 0; i < args.length; i++) {
        const arg = args[i]
        if (typeof arg === 'string' || arg instanceof Uint8Array) units += arg.length
        else if (arg instanceof SqlArray) items += arg.items.length
      }
      effort.requireFit(units * bytesPerUnit)
      effort.progress(units + items)
      const value = code(...args)
      // V8 concatenates lazily, so a long result has not been allocated yet.
      if (typeof value === 'string') effort.requireFit(value.length)
      return isGenerator(value) ? meterRows(effort, value) : value
    } finally {
      effort.leave()
    }
  }
}

function isGenerator(value: Value): value is Generator<Value> {
  return typeof value === 'object' && value?.[Symbol.toStringTag] === 'Generator'
}

/** A set-returning function works as its rows are read. Each row has a budget of its own. */
function* meterRows(effort: Effort, rows: Generator<Value>): Generator<Value> {
  try {
    for (;;) {
      const entered = effort.enter()
      let next: IteratorResult<Value>
      try {
        next = rows.next()
      } finally {
        if (entered) effort.leave()
      }
      if (next.done) return
      yield next.value
    }
  } finally {
    rows.return(undefined)
  }
}
