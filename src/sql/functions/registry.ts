/**
 * Code by name: what runs a function, an aggregate or a window function of the catalog.
 *
 * Code is found by the name that pg_proc gives an implementation (prosrc). What this folder lacks because it needs the
 * catalog or the session (currval, pg_get_viewdef, current_user, …) the session layer adds with `registerCode`.
 * Not here: the catalogs' rows (catalog-rows.ts), the functions themselves (builtin-code.ts names their files).
 */

import { requireOrderingThread } from '../../base/index.ts'
import { byteaOid } from '../types/oids.ts'
import { scratch, takeBytes } from '../types/scratch.ts'
import type { TypeContext } from '../types/type.ts'
import { aggregateKey } from './aggregate/aggregates.ts'
import { builtinAggregates, builtinCode, builtinMakers, builtinSetMakers, builtinWindows } from './builtin-code.ts'
import type { AggregateCode, CallSite, FunctionCode, FunctionMaker, FunctionRow, WindowCode } from './function.ts'
import { meterAggregate, meterFunction } from './metering.ts'
import { withCollatedPattern } from './string/regexp.ts'

export * from './catalog-rows.ts'
export { setJsonbPath } from './json/jsonb-change.ts'
export { slowCode } from './string/text-search.ts'

const plain = new Map<string, FunctionCode>(Object.entries(builtinCode))
/** The sources whose code a higher layer has registered. */
const registered = new Set<string>()
const makers = new Map<string, FunctionMaker>(Object.entries(builtinMakers))
const setMakers = new Map<string, FunctionMaker>(Object.entries(builtinSetMakers))
const aggregates = new Map<string, AggregateCode>(Object.entries(builtinAggregates))
const windows = new Map<string, WindowCode>(Object.entries(builtinWindows))

/** The functions of higher layers, which may use any state of the node. */
const needOrderingThread = new Set<string>()

/** Declares that registered functions read only the catalog and their own session's settings. */
export function allowOnWorkers(...sources: readonly string[]): void {
  for (const source of sources) needOrderingThread.delete(source)
}

/** Adds the code of functions of this prosrc; what is registered later replaces what was there. */
export function registerCode(source: string, maker: FunctionMaker): void {
  makers.set(source, maker)
  registered.add(source)
  needOrderingThread.add(source)
}

/** Adds the code of set-returning functions of this prosrc. */
export function registerSetCode(source: string, maker: FunctionMaker): void {
  setMakers.set(source, maker)
  registered.add(source)
  needOrderingThread.add(source)
}

/** int8send, uuid_send and their like give the binary form that the protocol has. */
const send: FunctionMaker = ({ argTypes }, { types }) => {
  const type = types.type(argTypes[0])
  return (value) => {
    const out = scratch()
    type.encode(value, out, true)
    return takeBytes(out)
  }
}

function makerOf({ source, result }: FunctionRow): FunctionMaker | undefined {
  return makers.get(source) ?? (result === byteaOid && source.endsWith('send') ? send : undefined)
}

/** The code for one call site, or undefined when the function is not implemented. */
export function codeOf(row: FunctionRow, site: CallSite, context: TypeContext): FunctionCode | undefined {
  if (needOrderingThread.has(row.source)) requireOrderingThread()
  const maker = makerOf(row)
  const code = maker === undefined ? plain.get(row.source) : maker(site, context)
  return code && meterFunction(row, site, context, withCollatedPattern(row.source, site, code))
}

/** The code of a set-returning function: it returns an iterable of values. */
export function setCodeOf(row: FunctionRow, site: CallSite, context: TypeContext): FunctionCode | undefined {
  if (needOrderingThread.has(row.source)) requireOrderingThread()
  const code = setMakers.get(row.source)?.(site, context)
  return code && meterFunction(row, site, context, withCollatedPattern(row.source, site, code))
}

/** Aggregates go by name and argument types ("sum(int4)"), or by name where all overloads share the code. */
export function aggregateOf(row: FunctionRow): AggregateCode | undefined {
  return aggregates.get(aggregateKey(row)) ?? aggregates.get(row.name)
}

/** The aggregate's code for one call site. */
export function aggregateCodeOf(row: FunctionRow, context: TypeContext): AggregateCode | undefined {
  const code = aggregateOf(row)
  return code && meterAggregate(row, context, code)
}

export function windowOf(row: FunctionRow): WindowCode | undefined {
  return windows.get(row.source)
}

/** Whether anything runs this function. */
export function isImplemented(row: FunctionRow): boolean {
  if (row.kind === 'a') return aggregateOf(row) !== undefined
  if (row.kind === 'w') return windowOf(row) !== undefined
  if (row.returnsSet) return setMakers.has(row.source)
  return makerOf(row) !== undefined || plain.has(row.source)
}

/** Whether a built-in function may look at the session or the catalog, besides its arguments. */
export function mayInspectSession({ source, volatility }: FunctionRow): boolean {
  return volatility !== 'i' && registered.has(source)
}

/** Whether a built-in function may suspend its expression. */
export function mayWait({ source }: FunctionRow): boolean {
  return /^(pg_(try_)?advisory|lattice_(?!token)|pg_crypt|pg_current_(xact_id|snapshot)|pg_export_snapshot|pg_get_viewdef$|pg_promote|pg_(total_relation|relation|table|indexes|database|tablespace)_size|pg_sleep|nextval|setval|pg_\w*replication_slot|pg_logical_emit|pg_blocking_pids|pg_(cancel|terminate)_backend|pg_stat_(get_(numscans|db_)|reset))/.test(
    source,
  )
}
