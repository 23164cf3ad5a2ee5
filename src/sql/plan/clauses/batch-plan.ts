/**
 * Which bound expressions can be computed for batches of a relation's rows, and from what: columns of the relation,
 * constants, parameters, and immutable strict functions of the system over them.
 *
 * Whatever is not understood here stays with the row tier, which has compiled all of it anyway.
 *
 * Not here: the code that is made (execute/batch/batch-code.ts).
 */

import { knobs, probe } from '../../../base/index.ts'
import { functionRow } from '../../bind/calls.ts'
import { formOf } from '../../execute/batch/batch-code.ts'
import {
  type BatchExpr,
  BatchInputs,
  type Form,
  firstJoinedColumn,
  membersOf,
} from '../../execute/batch/batch-expression.ts'
import { BatchFilter } from '../../execute/batch/batch-filter.ts'
import type { AggregateProgram, BatchCall } from '../../execute/batch/batch-kernel.ts'
import { type BatchSource, ScanBatches } from '../../execute/batch/row-batch.ts'
import type { Eval, Operator } from '../../execute/execution.ts'
import type { HashJoin } from '../../execute/join/hash-join.ts'
import { HashProbe } from '../../execute/join/hash-probe.ts'
import type { AggregateCall, GroupKey } from '../../execute/operators/aggregate.ts'
import { BatchedScan, SeqScan } from '../../execute/scan/scan.ts'
import type { TableAccess } from '../../execute/tables.ts'
import { accumulatorOf, decimalSum } from '../../functions/aggregate/accumulators.ts'
import { fixedWidth } from '../../functions/datetime/time-bucket.ts'
import type { AggregateCode } from '../../functions/function.ts'
import { formulas } from '../../functions/number/formulas.ts'
import type { Aggregate, Expr, Func } from '../../query.ts'
import { arrayOf } from '../../types/container/array.ts'
import { firstUserOid, uuidOid } from '../../types/oids.ts'
import { foldingOf } from '../expressions/collation.ts'
import { callable, compile, typeOf } from '../expressions/compile.ts'
import { withCaseValue } from '../expressions/constant-folding.ts'
import type { Condition, Rel } from '../joins/rel.ts'
import type { PlanScope } from '../scope.ts'
import { Decimals } from './batch-decimals.ts'
import { groupingKey } from './gapfill-plan.ts'

const floats = new Set([700, 701])

/** The registers that a batch has. */
interface Columns {
  /** Of the scanned relation, by attribute number. */
  readonly scanned: ReadonlyMap<number, number>
  readonly joins?: BatchSource['joins']
}

function columnsOf({ scan, joins }: BatchSource): Columns {
  return { scanned: scan.options.registers, joins }
}

function isJoined({ joins }: Columns, register: number | undefined): register is number {
  return register !== undefined && joins?.some((join) => join.buildRegisters().includes(register)) === true
}

/** Returns undefined if the operator's rows cannot be read in batches. A consumer that uses them sets `batches`. */
export function batchesOf(input: Operator): BatchSource | undefined {
  const scans = input instanceof BatchedScan && input.options.batch?.whole
  return scans ? new ScanBatches(input) : input.batches
}

/** @param conditions the join's conditions besides its keys */
export function canProbeInBatches(type: HashJoin['type'], conditions: readonly Condition[]): boolean {
  return type === 'inner' || (type !== 'right' && type !== 'full' && conditions.length === 0)
}

/** Lets a hash join probe in batches, if its left input has them and it can read its keys and conditions from them. */
export function probeInBatches(join: HashJoin, conditions: readonly Condition[]): void {
  const { left, type, keys } = join
  if (keys.length === 0 || !canProbeInBatches(type, conditions) || keys.some((key) => key.left.type.fold)) return
  const input = batchesOf(left)
  if (input === undefined) return
  const below = columnsOf(input)
  const isScanned = (register: number | undefined): boolean =>
    [...below.scanned].some(([c, r]) => c > 0 && r === register)
  if (!keys.every(({ left: { register } }) => isScanned(register) || isJoined(below, register))) return
  const probe = new HashProbe(join, input)
  const inputs = new BatchInputs(true)
  const tests = all(conditions.map((c) => understand(columnsOf(probe), inputs, c.scope, c.expr)))
  if (!tests?.every((test) => test.form === 'boolean')) return
  if (tests.length > 0) probe.filter = new BatchFilter(input.scan.options.access, inputs, tests, true)
  left.batches = input
  join.batches = probe
}

/** Lets a hash join build its table from the stored bytes of a UUID column. */
export function buildInBatches(join: HashJoin): void {
  const { right, keys } = join
  if (keys.length !== 1 || keys[0].left.type.oid !== uuidOid || !(right instanceof SeqScan)) return
  if ([...right.options.registers].some(([column, register]) => column > 0 && register === keys[0].right.register))
    join.storedKeys = right.batches = batchesOf(right)
}

/** What a scan can test in batches: its conditions up to the first that is not understood. */
export function batchFilter(rel: Rel, access: TableAccess, conditions: readonly Condition[]): BatchFilter | undefined {
  if (!knobs.batchExecution) return undefined
  const source = rel.scope.source(rel.entry)
  // Rows without columns are too short for what loops read of every row.
  if (source.kind !== 'registers' || access.layouts.some((l) => l.kinds.length === 0)) return undefined
  const inputs = new BatchInputs()
  const tests: BatchExpr[] = []
  for (const c of conditions) {
    const test = understand({ scanned: source.byColumn }, inputs, c.scope, c.expr)
    if (test === undefined || test.form !== 'boolean') break
    tests.push(test)
  }
  const whole = tests.length === conditions.length
  if (whole || tests.length > 0) probe('batchExecution')
  return whole || tests.length > 0 ? new BatchFilter(access, inputs, tests, whole) : undefined
}

/** The grouping and aggregates over the batches of a scan or a join; undefined: they stay with the row tier. */
export function aggregateProgram(
  scope: PlanScope,
  input: Operator,
  keys: readonly GroupKey[],
  aggregates: readonly Aggregate[],
  calls: readonly AggregateCall[],
): AggregateProgram | undefined {
  const source = input.batches
  const scan = source?.scan ?? input
  if (!(scan instanceof BatchedScan)) return undefined
  const { batch, access, remote } = scan.options
  if (batch === undefined || !batch.whole) return undefined
  const registers: Columns = { scanned: scan.options.registers, joins: source?.joins }
  const { inputs, tests } = source === undefined ? batch : { inputs: new BatchInputs(true), tests: [] }
  const ownKeys = all(scope.query.groupBy.map((e) => understand(registers, inputs, scope, groupingKey(e))))
  // Equality of keys must be that of doubles or bytes: of floats there are two zeros.
  if (
    !ownKeys?.every(
      (e, i) =>
        (e.form !== 'value' || keys[i].type.oid === uuidOid) && !floats.has(keys[i].type.oid) && !keys[i].type.fold,
    )
  )
    return undefined
  const ownCalls = all(aggregates.map((a, i) => batchCall(registers, inputs, scope, a, calls[i].code)))
  return ownCalls && { access, inputs, tests, keys: ownKeys, calls: ownCalls, gathers: remote !== undefined }
}

function batchCall(
  registers: Columns,
  inputs: BatchInputs,
  scope: PlanScope,
  a: Aggregate,
  code: AggregateCode,
): BatchCall | undefined {
  if (a.distinct || a.orderBy.length > 0 || a.direct !== undefined || a.func >= firstUserOid) return undefined
  // The row tier counts what a state collects.
  if (code.collects) return undefined
  const row = functionRow(scope.builder.context, a.func)!
  const isSum = (row.name === 'sum' || row.name === 'avg') && scope.substitutions.size === 0
  const decimal = isSum ? decimals(registers, inputs, scope).of(a.args[0]) : undefined
  const args = decimal ? [decimal.coefficient] : all(a.args.map((e) => understand(registers, inputs, scope, e)))
  const filter = a.filter && understand(registers, inputs, scope, a.filter)
  if (args === undefined || (a.filter !== undefined && filter?.form !== 'boolean')) return undefined
  const accumulator = decimal ? decimalSum(decimal.scale) : accumulatorOf(row)
  return { args, filter, strict: code.strict, accumulator, step: code.step.bind(code) }
}

function understand(registers: Columns, inputs: BatchInputs, scope: PlanScope, expr: Expr): BatchExpr | undefined {
  if (scope.substitutions.size > 0) return undefined
  const form = formOf(expr.type)
  const sub = (e: Expr) => understand(registers, inputs, scope, e)
  switch (expr.kind) {
    case 'const':
      return constant(inputs, scope, expr, form)
    case 'param': {
      const i = expr.number - 1
      return input(inputs, (x) => x.p[i], form, false)
    }
    case 'var': {
      const owner = scope.outer(expr.up)
      const source = owner.source(expr.entry)
      if (expr.column <= 0) return undefined
      if (source.kind === 'inlined') return understand(registers, inputs, source.scope, source.exprs[expr.column - 1])
      if (source.byColumn === registers.scanned) return { kind: 'column', form, column: expr.column }
      const register = source.byColumn.get(expr.column)
      if (!isJoined(registers, register)) return undefined
      const index = inputs.joined!.push({ register, form, typmod: expr.typmod }) - 1
      return { kind: 'column', form, column: firstJoinedColumn + index }
    }
    case 'func':
      return call(registers, inputs, scope, expr, form)
    case 'and':
    case 'or':
    case 'coalesce': {
      const args = all(expr.args.map(sub))
      return args === undefined || args.some((a) => a.form !== form) ? undefined : { kind: expr.kind, form, args }
    }
    case 'not': {
      const arg = sub(expr.arg)
      return arg?.form === 'boolean' ? { kind: 'not', form, arg } : undefined
    }
    case 'isnull': {
      const arg = expr.row ? undefined : sub(expr.arg)
      return arg && { kind: 'isnull', form, arg, negated: expr.negated }
    }
    case 'booltest': {
      const arg = sub(expr.arg)
      const wanted = expr.test === 'unknown' ? null : expr.test === 'true'
      return arg?.form === 'boolean' ? { kind: 'truth', form, arg, wanted, negated: expr.negated } : undefined
    }
    case 'case':
      return caseOf(expr, form, sub)
    case 'nullif': {
      const when = sub(equality(expr))
      const otherwise = sub(expr.left)
      if (when === undefined || otherwise?.form !== form) return undefined
      return { kind: 'case', form, whens: [{ when, then: input(inputs, () => null, form, false) }], otherwise }
    }
    case 'distinct':
      return distinctOf(inputs, expr, sub)
    case 'relabel': {
      const arg = expr.coerce === undefined || expr.typmod < 0 ? sub(expr.arg) : undefined
      const same = expr.type === expr.arg.type || (form === 'text' && arg?.form === 'text')
      return arg !== undefined && same ? arg : undefined
    }
    case 'collate':
      return sub(expr.arg)
    case 'anyall':
      return among(inputs, scope, expr, sub(expr.left))
    default:
      return undefined
  }
}

function decimals(registers: Columns, inputs: BatchInputs, scope: PlanScope): Decimals {
  return new Decimals(
    inputs,
    scope,
    (expr) => understand(registers, inputs, scope, expr),
    (expr) => (isConstant(expr) ? compile(scope, expr).constant?.value : undefined),
  )
}

function all<T>(items: readonly (T | undefined)[]): T[] | undefined {
  return items.every((e): e is T => e !== undefined) ? [...items] : undefined
}

function input(inputs: BatchInputs, value: Eval, form: Form, present: boolean): BatchExpr {
  return { kind: 'input', form, input: inputs.inputs.push({ value, form, present }) - 1 }
}

/** A value that is known while planning. */
function constant(inputs: BatchInputs, scope: PlanScope, expr: Expr, form: Form): BatchExpr | undefined {
  const known = compile(scope, expr).constant
  return known && input(inputs, () => known.value, form, known.value !== null)
}

function isConstant(expr: Expr): boolean {
  if (expr.kind === 'const') return true
  return expr.kind === 'func' ? expr.args.every(isConstant) : expr.kind === 'relabel' && isConstant(expr.arg)
}

function call(
  registers: Columns,
  inputs: BatchInputs,
  scope: PlanScope,
  expr: Func,
  form: Form,
): BatchExpr | undefined {
  const row = expr.func < firstUserOid ? functionRow(scope.builder.context, expr.func) : undefined
  if (row?.volatility !== 'i' || !row.strict || row.returnsSet || expr.columns !== undefined) return undefined
  if (row.variadic !== 0 || expr.variadic !== undefined) return undefined
  if (isConstant(expr)) {
    const known = constant(inputs, scope, expr, form)
    if (known !== undefined) return known
  }
  const decimal = decimals(registers, inputs, scope).call(row.source, expr)
  if (decimal !== undefined) return decimal
  const args = all(expr.args.map((e) => understand(registers, inputs, scope, e)))
  if (args === undefined) return undefined
  const width = row.source === 'time_bucket' ? bucketWidth(inputs, scope, expr.args[0]) : undefined
  if (width !== undefined) return { kind: 'inline', form, name: row.source, args: [width, args[1]] }
  if ((row.source === 'texteq' || row.source === 'textne') && foldingOf(scope, expr.args) === undefined)
    return { kind: 'sametext', form, left: args[0], right: args[1], negated: row.source === 'textne' }
  const inline = formulas.get(row.source)
  // int2 becomes an oid by way of int4.
  if (row.source === 'i2toi4' && expr.type !== 23) return undefined
  if (inline !== undefined && inline.form === form && args.every((a) => a.form === 'number' || a.form === 'boolean'))
    return { kind: 'inline', form, name: row.source, args }
  const types = expr.args.map((a) => a.type)
  const code = callable(scope, expr.func, types, expr.type, expr.typmod, { args: expr.args })
  return { kind: 'call', form, call: inputs.calls.push(code) - 1, args }
}

/** A width in microseconds. A parameter that has months becomes NaN, which leaves the execution to the row tier. */
function bucketWidth(inputs: BatchInputs, scope: PlanScope, expr: Expr): BatchExpr | undefined {
  if (expr.kind !== 'param' && !isConstant(expr)) return undefined
  const { eval: width, constant: known } = compile(scope, expr)
  if (known?.value && Number.isNaN(fixedWidth(known.value))) return undefined
  const micros: Eval = (x) => {
    const interval = width(x)
    return interval === null ? null : fixedWidth(interval)
  }
  return input(inputs, micros, 'number', Boolean(known?.value))
}

function caseOf(
  expr: Expr & { kind: 'case' },
  form: Form,
  sub: (e: Expr) => BatchExpr | undefined,
): BatchExpr | undefined {
  const { arg } = expr
  // It is computed for every WHEN.
  if (arg !== undefined && arg.kind !== 'var') return undefined
  const test = (e: Expr) => (arg === undefined ? e : withCaseValue(e, arg))
  const whens = expr.whens.map((w) => ({ when: sub(test(w.when)), then: sub(w.then) }))
  const otherwise = expr.otherwise === undefined ? undefined : sub(expr.otherwise)
  if (expr.otherwise !== undefined && otherwise?.form !== form) return undefined
  const known = whens.every((w): w is { when: BatchExpr; then: BatchExpr } => {
    return w.when?.form === 'boolean' && w.then?.form === form
  })
  return known ? { kind: 'case', form, whens, otherwise } : undefined
}

function equality(e: Expr & { kind: 'nullif' | 'distinct' }): Expr {
  return { kind: 'func', func: e.func, operator: e.operator, args: [e.left, e.right], type: 16, typmod: -1 }
}

/** IS [NOT] DISTINCT FROM. */
function distinctOf(
  inputs: BatchInputs,
  expr: Expr & { kind: 'distinct' },
  sub: (e: Expr) => BatchExpr | undefined,
): BatchExpr | undefined {
  const [left, right, equal] = [sub(expr.left), sub(expr.right), sub(equality(expr))]
  if (left === undefined || right === undefined || equal === undefined) return undefined
  const { negated } = expr
  const isNull = (arg: BatchExpr, not: boolean): BatchExpr => ({ kind: 'isnull', form: 'boolean', arg, negated: not })
  const whens = [
    { when: isNull(left, false), then: isNull(right, !negated) },
    { when: isNull(right, false), then: input(inputs, () => !negated, 'boolean', true) },
  ]
  const otherwise: BatchExpr = negated ? equal : { kind: 'not', form: 'boolean', arg: equal }
  return { kind: 'case', form: 'boolean', whens, otherwise }
}

/** x IN (a, b, …) over constants and parameters of x's own type. */
function among(
  inputs: BatchInputs,
  scope: PlanScope,
  expr: Expr & { kind: 'anyall' },
  arg: BatchExpr | undefined,
): BatchExpr | undefined {
  // A list of varchar is cast to text[].
  const right = expr.right.kind === 'relabel' ? expr.right.arg : expr.right
  const row = functionRow(scope.builder.context, expr.func)
  if (!expr.any || arg === undefined || row === undefined || foldingOf(scope, [expr.left, expr.right])) return undefined
  const numbers = arg.form === 'number' && formulas.has(row.source) && row.source.endsWith('eq')
  if (!numbers && !(arg.form === 'text' && row.source === 'texteq')) return undefined
  if (right.kind === 'param' || right.kind === 'const') {
    const list = compile(scope, right).eval
    const set = inputs.sets.push((x) => membersOf(list(x) ?? arrayOf(0, [null]))) - 1
    return arg.form === formOf(typeOf(scope, right.type).element) && !floats.has(typeOf(scope, right.type).element)
      ? { kind: 'among', form: 'boolean', arg, set }
      : undefined
  }
  if (right.kind !== 'array' || right.nested) return undefined
  if (!right.items.every((e) => (e.kind === 'const' || e.kind === 'param') && formOf(e.type) === arg.form))
    return undefined
  // Comparing bytes in place is faster than making a string to look up.
  if (
    arg.kind === 'column' &&
    arg.form === 'text' &&
    right.items.length > 0 &&
    right.items.length <= knobs.maxBatchComparedTexts
  ) {
    const args = right.items.map((item): BatchExpr => {
      const other = input(inputs, compile(scope, item).eval, 'text', false)
      return { kind: 'sametext', form: 'boolean', left: arg, right: other, negated: false }
    })
    return { kind: 'or', form: 'boolean', args }
  }
  const items = compile(scope, expr.right).eval
  const set = inputs.sets.push((x) => membersOf(items(x))) - 1
  return { kind: 'among', form: 'boolean', arg, set }
}
