/** Planning for a cluster: the price of requests to other nodes, and the guards that make expressions safe to dry-run. */

import { requireOrderingThread } from '../../base/index.ts'
import { functionRow } from '../bind/calls.ts'
import { someChild } from '../bind/scope.ts'
import type { Eval } from '../execute/execution.ts'
import { repeatabilityOfFunction } from '../execute/repeatability.ts'
import { guardVolatile, type Volatility } from '../execute/speculation.ts'
import type { Expr } from '../query.ts'
import { isCorrelated } from './correlation.ts'
import type { PlanBuilder, PlanScope } from './scope.ts'

/** In PostgreSQL's cost units, where a local row costs 0.01. */
const requestCost = 1
/** A request that a statement waits for between two rows: a round trip of about a millisecond. */
const waitingCost = 100
const keyCost = 0.04
const spanCost = 0.15
const shippedRowCost = 0.01
const itemsPerRequest = 1024

export interface RemoteReads {
  /** Requests that must follow each other. */
  readonly rounds: number
  readonly keys: number
  readonly spans: number
  /** Entries that scans send back. */
  readonly rows: number
}

/**
 * The cost of reading through another node. A cached plan outlives leases, so only a read barrier makes a table local.
 * @param repeated the path runs once per outer row, and a window of those shares its requests
 */
export function remoteCost(
  { clustered, readsLocally }: PlanBuilder,
  { rounds, keys, spans, rows }: RemoteReads,
  repeated: boolean,
): number {
  if (!clustered || readsLocally) return 0
  const requests = (repeated ? 0 : rounds) + (keys + spans) / itemsPerRequest
  return requests * requestCost + keys * keyCost + spans * spanCost + rows * shippedRowCost
}

/** Whether the expression may read tables for each row: it has a correlated subquery, or calls a user's stable function. */
export function readsPerRow(scope: PlanScope, expr: Expr): boolean {
  if (!scope.builder.clustered) return false
  if (expr.kind === 'sublink' && isCorrelated(scope, expr.query)) return true
  if (expr.kind === 'func' && scope.builder.context.names.catalog.function(expr.func)?.volatility === 's') return true
  return someChild(expr, (child) => readsPerRow(scope, child))
}

/** The cost of testing conditions inside a join, where their reads take a request per row. */
export function unbatchedCost(conditions: readonly { scope: PlanScope; expr: Expr }[], rows: number): number {
  return conditions.some((c) => !c.scope.builder.readsLocally && readsPerRow(c.scope, c.expr)) ? rows * waitingCost : 0
}

const generators = /^(nextval|random|gen_random_\w+|gen_salt|uuid_generate_\w+|clock_timestamp|timeofday)$/

/** Whether the expression takes the next value of a sequence, or makes a UUID. False outside a cluster. */
export function generatesUniqueValues(scope: PlanScope, expr: Expr): boolean {
  const { clustered, context } = scope.builder
  if (!clustered || expr.kind !== 'func') return clustered && expr.kind === 'nextval'
  if (expr.form === 'cast' || expr.form === 'implicit') return generatesUniqueValues(scope, expr.args[0])
  return /^(nextval|gen_random_uuid|uuid_generate_v4|uuidv[47])$/.test(functionRow(context, expr.func)?.name ?? '')
}

/** Guards a call of a volatile function. */
export function volatileCall(scope: PlanScope, call: Expr, name: string, given: Eval): Eval {
  scope.builder.callsVolatile = true
  scope.builder.unsteady++
  scope.builder.callsNextval ||= name === 'nextval'
  let kind: Volatility = generators.test(name) ? 'generator' : /^(currval|lastval)$/.test(name) ? 'currval' : 'effect'
  if ('func' in call && scope.builder.context.names.catalog.function(call.func) !== undefined) kind = 'routine'
  scope.builder.callsCurrval ||= kind === 'currval'
  scope.builder.callsVolatileRoutine ||= kind === 'routine'
  const compute = kind === 'effect' || (name === 'nextval' && !scope.query.modify) ? counted(scope, name, given) : given
  if (!scope.builder.clustered) return compute
  scope.builder.hasEffects ||= kind === 'effect' || kind === 'routine'
  const { modify } = scope.query
  if (modify === undefined || call.kind === 'srf' || dependsOnRow(call)) return guardVolatile(compute, kind, false)
  return guardVolatile(atSite(modify.relation * 64 + ++scope.builder.drawSites, compute), kind, true)
}

/** See `GeneratedValues.site`. */
function atSite(site: number, compute: Eval): Eval {
  return (x) => {
    const { generated } = x.session
    const outer = generated.site
    generated.site = site
    try {
      return compute(x)
    } finally {
      generated.site = outer
    }
  }
}

/** See `ExecutionSession.effectCount`. */
function counted({ builder }: PlanScope, name: string, compute: Eval): Eval {
  const [repeatability, call] = [repeatabilityOfFunction(name), `${name}()`]
  if (repeatability === 'unrepeatable') builder.unrepeatableCall = call
  builder.calls.effects++
  if (builder.context.isMoved) requireOrderingThread()
  return (x) => {
    x.session.effectCount++
    x.session.replay.note(repeatability, call)
    return compute(x)
  }
}

function dependsOnRow(expr: Expr): boolean {
  return expr.kind === 'var' || expr.kind === 'sublink' || someChild(expr, dependsOnRow)
}
