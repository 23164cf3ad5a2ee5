/** Runs built-in functions under the effort budget (base/effort.ts), and charges it for their arguments and results. */
import { Effort } from '../../base/index.ts'
import { SqlArray } from '../types/container/array.ts'
import { byteaOid, jsonbOid, jsonOid, textOid, voidOid } from '../types/oids.ts'
import type { Type, TypeContext, Value } from '../types/type.ts'
import type { AggregateCode, CallSite, FunctionCode, FunctionRow, Meter } from './function.ts'

/** Bytes reserved for each character or byte of an argument. A function may split it, or build its result piece by piece. */
const splitBytes = 32
/** The same for the arguments of `flat` functions, and the first argument of `flatFirst` functions. */
const flatBytes = 2

/** Functions that allocate no object per character, or reserve each. test/sql/effort checks each of them. */
const flat = new RegExp(
  `^(${[
    '(text|bpchar|bytea)(octet)?len|bit_length.*|(text|bytea)(cat|pos|send|overlay.*|_substr.*|_larger|_smaller)',
    'text_(left|right|starts_with|concat|concat_ws)|(any)?textanycat|anytextcat|[blr]trim1?|[lr]pad.*|repeat|upper|lower|ascii',
    '(text|bytea)n?like|md5_.*|sha\\d+_bytea|pg_(digest|hmac)|hash(text|varlena|bpchar).*|bytea[GS]et(Bit|Byte)',
    'varchar|bpchar|pg_typeof|pg_column_size|pg_num_(non)?nulls|pg_convert_(to|from)|binary_(en|de)code',
    'replace_text|split_part|initcap|text_reverse|quote_(ident|literal|nullable)|unicode_.*|pg_convert|length_in_encoding',
    'text_to_(array|table).*|text_format|to_jsonb?|jsonb?_build_.*|jsonb?_(object_field|array_element|extract_path).*',
    'jsonb?_(typeof|array_length|each.*|object_keys)',
  ].join('|')})$`,
)
const flatFirst = /^(translate|(text|bpchar)(ic)?regex.*|regexp_.*|texticn?like)$/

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
  if ((isComparison && !/like$|regex|privilege$|role$/.test(name)) || arithmetic.test(source)) return code
  if (![...site.argTypes, site.resultType].some((oid) => context.types.type(oid).length < 0)) return code
  const isFlat = flat.test(source) || (result === byteaOid && source.endsWith('send'))
  const flatArguments = isFlat ? Number.POSITIVE_INFINITY : Number(flatFirst.test(source))
  const isShort = [1, 2, 3].includes(site.argTypes.length) && row.variadic === 0 && row.volatility !== 'v'
  if (!isShort) return meter(context, code, flatArguments)
  return meterShort(context, code, flatArguments, site.argTypes, row.returnsSet)
}

/** Returns a type's input function under the budget. */
export function meterInput(context: TypeContext, type: Type): FunctionCode {
  const isFlat = [byteaOid, jsonOid, jsonbOid].includes(type.oid)
  return meterShort(context, (text, types) => type.parse(text, -1, types), Number(isFlat), [textOid])
}

/** Their steps only add, compare or keep a value, and run for each row. */
const plainSteps = /^(count|sum|avg|min|max|string_agg|array_agg)$/

/** Returns `code`, with each step and the result under the budget if a value has variable length. */
export function meterAggregate(row: FunctionRow, context: TypeContext, code: AggregateCode): AggregateCode {
  const types = [...row.args, row.result].map((oid) => context.types.type(oid))
  if (!types.some(({ length, category }) => length < 0 || category === 'P')) return code
  const all = Number.POSITIVE_INFINITY
  // The first argument is the state. The steps of hypothetical-set aggregates take two values.
  const step = plainSteps.test(row.name)
    ? code.step
    : row.args.length > 2
      ? meter(context, code.step.bind(code), all)
      : meterShort(context, code.step.bind(code), all, [voidOid, row.args[0], row.args.at(-1)!])
  return { ...code, step, finish: meter(context, code.finish.bind(code), all) }
}

class CallMeter implements Meter {
  readonly code: FunctionCode
  readonly effort: Effort
  readonly #flatArguments: number

  constructor(context: TypeContext, code: FunctionCode, flatArguments: number) {
    this.code = code
    this.effort = new Effort(context.limits)
    this.#flatArguments = flatArguments
  }

  admit(index: number, values: readonly Value[], count: number): void {
    let [longest, units] = [0, 0]
    for (let i = 0; i < Math.min(count, values.length); i++) {
      const length = flatLength(values[i])
      if (length > longest) longest = length
      units += length || itemCount(values[i])
    }
    this.effort.reserve(longest * (index < this.#flatArguments ? flatBytes : splitBytes))
    this.effort.progress(values.length < count ? units * count : units)
  }
}

/** @param flatArguments how many leading arguments reserve `flatBytes` */
export function meter(context: TypeContext, code: FunctionCode, flatArguments: number): FunctionCode {
  const parts = new CallMeter(context, code, flatArguments)
  const { effort } = parts
  const metered = (...args: Value[]): Value => {
    if (!effort.enter()) return code(...args)
    try {
      let bytes = 0
      let units = 0
      for (let i = 0; i < args.length; i++) {
        const arg = args[i]
        if (typeof arg === 'string' || (typeof arg === 'object' && arg instanceof Uint8Array)) {
          bytes += arg.length * (i < flatArguments ? flatBytes : splitBytes)
          units += arg.length
        } else units += itemCount(arg)
      }
      effort.requireFit(bytes)
      effort.progress(units)
      const value = code(...args)
      // V8 concatenates lazily, so a long result has not been allocated yet.
      if (typeof value === 'string') effort.requireFit(value.length)
      return isGenerator(value) ? meterRows(effort, value) : value
    } finally {
      effort.leave()
    }
  }
  metered.meter = parts
  return metered
}

/** `meter` for one to three arguments and the type context. It allocates nothing. */
function meterShort(
  context: TypeContext,
  code: FunctionCode,
  flatArguments: number,
  argTypes: readonly number[],
  returnsSet = false,
): FunctionCode {
  const parts = new CallMeter(context, code, flatArguments)
  const { effort } = parts
  const count = argTypes.length
  const types = argTypes.map((oid) => context.types.type(oid))
  const [first, second, third] = [0, 1, 2].map((i) => (i < flatArguments ? flatBytes : splitBytes))
  const hasArrays = types.some(({ category, oid }) => category === 'A' || (category === 'P' && oid !== voidOid))
  const metered = (a: Value, b: Value, c: Value, d: Value): Value => {
    const entered = effort.enter()
    try {
      if (entered) {
        const lengthA = flatLength(a)
        const lengthB = count > 1 ? flatLength(b) : 0
        const lengthC = count > 2 ? flatLength(c) : 0
        effort.requireFit(lengthA * first + lengthB * second + lengthC * third)
        effort.progress(lengthA + lengthB + lengthC + (hasArrays ? itemCount(a) + itemCount(b) + itemCount(c) : 0))
      }
      const value = count === 1 ? code(a, b) : count === 2 ? code(a, b, c) : code(a, b, c, d)
      if (!entered) return value
      if (typeof value === 'string') effort.requireFit(value.length)
      return returnsSet && isGenerator(value) ? meterRows(effort, value) : value
    } finally {
      if (entered) effort.leave()
    }
  }
  metered.meter = parts
  return metered
}

function flatLength(value: Value): number {
  if (typeof value === 'string') return value.length
  return typeof value === 'object' && ArrayBuffer.isView(value) ? value.byteLength : 0
}

function itemCount(value: Value): number {
  return typeof value === 'object' && value instanceof SqlArray ? value.items.length : 0
}

function isGenerator(value: Value): value is Generator<Value> {
  return typeof value === 'object' && !Array.isArray(value) && value?.[Symbol.toStringTag] === 'Generator'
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
