/** Decides whether a SELECT runs on several nodes, and plans the Gather that takes the place of its FROM and WHERE. */

import { DbError, knobs, probe } from '../../../base/index.ts'
import { exprKey, queryUsesLevel } from '../../bind/scope.ts'
import type { Fragment, FragmentInput } from '../../execute/distributed/fragment.ts'
import { type Dispatch, Gather, type Task } from '../../execute/distributed/gather.ts'
import type { Execution, Operator } from '../../execute/execution.ts'
import { textOid } from '../../types/oids.ts'
import { relationRows } from '../cost/estimate.ts'
import { typeOf } from '../expressions/compile.ts'
import { planQuery } from '../plan-query.ts'
import type { Program } from '../program.ts'
import { type PlanScope, refersOut } from '../scope.ts'
import { divide } from './assignment.ts'
import { type Portable, portable, tablesOf } from './portable.ts'
import { type SplitQuery, splitsOf } from './split-query.ts'
import { Strategies, type Strategy, sliceInputs } from './strategies.ts'

/** Estimates are rough and other nodes have work of their own, so distribution must promise a clear gain. */
const maxCostRatio = { Node: 0.7, Worker: 0.85 }
/** A subquery that would take more of each fragment's time is better distributed by itself. */
const maxRepeatedShare = 0.25
/** The settings that a fragment's plan and memory follow. */
export const sharedSettings = [
  'work_mem',
  'hash_mem_multiplier',
  'lattice.statement_memory',
  'lattice.batch_rows',
  'lattice.adaptive_join_rows',
]

interface Choice {
  readonly split: SplitQuery
  readonly portable: Portable
  readonly strategy: Strategy
}

/** Returns undefined if the query is better run on this node alone. */
export function planDistributed(
  scope: PlanScope,
): { operator: Operator; rows: number; isGrouped: boolean } | undefined {
  if (!knobs.distributedPlans) return undefined
  const choice = choose(scope)
  if (choice === undefined) return undefined
  const { builder } = scope
  const { split, strategy } = choice
  const isPartial = split.kind === 'Partial Aggregate'
  if (isPartial) builder.partialQueries.add(split.query)
  builder.distributes = false
  const local = planQuery(builder, split.query, undefined, scope.reader)
  builder.distributes = builder.isDistributed = true
  const sent = [choice, ...strategy.producers].map(({ portable }) => ({ ...portable, program: portable.encode() }))
  const types = [...split.values.map((e) => e.type), ...split.aggregates.map(() => textOid)].map((t) =>
    typeOf(scope, t),
  )
  const values = split.values.map((e, i) => {
    if (e.kind === 'var') return scope.register(e.entry, e.column)
    const register = builder.allocate(types[i])
    scope.substitute(e, register)
    return register
  })
  const states = split.aggregates.map(() => builder.allocate(types.at(-1)))
  if (isPartial) scope.partialStates = new Map(split.aggregates.map((a, i) => [exprKey(a), states[i]]))
  const { hostKind = 'Node' } = builder.context.hosts!
  const operator = new Gather({
    local: local.operator,
    localOutputs: local.outputs,
    outputs: [...values, ...states],
    types,
    hostKind,
    details: describe(choice, hostKind),
    stages: (x, dispatch) => stagesOf(scope, choice, sent, x, dispatch),
  })
  operator.estimate = { rows: strategy.rows, startup: strategy.cost, cost: strategy.cost }
  probe('distributedPlans')
  return { operator, rows: strategy.rows, isGrouped: split.kind === 'Aggregate' }
}

function choose(scope: PlanScope): Choice | undefined {
  const { builder, query } = scope
  const mode = builder.context.planning?.distribution ?? 'off'
  if (!builder.distributes || mode === 'off' || query.marks.length > 0 || query.from.length === 0) return undefined
  if (refersOut(scope.parent, (level) => queryUsesLevel(query, level))) return undefined
  const isLarge = ({ oid }: { oid: number }): boolean => relationRows(scope, oid) >= knobs.minDistributedRows
  if (mode === 'auto' && !tablesOf(query, builder.context.names.catalog).some(isLarge)) return undefined
  for (const split of splitsOf(scope)) {
    const sent = portable(scope, split.query)
    if (sent === undefined) continue
    const { strategies, localCost, repeatedCost } = new Strategies(scope, split, sent.tables).all()
    const isEven = ({ driver, cost }: Strategy): boolean =>
      mode !== 'auto' || (driver.rows >= knobs.minDriverRows && repeatedCost < maxRepeatedShare * cost)
    const all = strategies.filter(isEven).sort((a, b) => a.cost - b.cost)
    const strategy = all.find(({ producers }) => mode === (producers.length > 0 ? 'shuffle' : 'broadcast')) ?? all[0]
    const pays =
      strategy !== undefined &&
      (mode !== 'auto' || strategy.cost < maxCostRatio[builder.context.hosts!.hostKind ?? 'Node'] * localCost)
    if (pays) return { split, portable: sent, strategy }
    // Partial aggregates may divide another table.
    if (split.kind !== 'Aggregate') break
  }
  return undefined
}

function describe(
  { split, portable, strategy: { driver, aligned, producers, nodes, shares } }: Choice,
  hostKind: string,
): [string, string][] {
  const cut = [driver, ...aligned.map(({ table }) => table), ...producers.map(({ table }) => table)]
  const roles: [string, readonly { alias: string }[]][] = [
    ['Parallel Scan', producers.length === 0 ? [driver.entry] : []],
    ['Co-located', aligned.map(({ table }) => table.entry)],
    ['Shuffle', producers.map(({ table }) => table.entry)],
    ['Broadcast', portable.entries.filter((entry) => !cut.some((table) => table.entry === entry))],
  ]
  const used = roles.filter(([, entries]) => entries.length > 0)
  return [
    [`${hostKind}s Planned`, String(nodes)],
    ...(shares > nodes ? [['Workers Planned', String(shares)] as [string, string]] : []),
    ['Fragment', split.kind],
    ...used.map(([label, entries]): [string, string] => [label, entries.map(({ alias }) => alias).join(', ')]),
  ]
}

type SentQuery = Portable & { readonly program: Program }

/**
 * Assigns the work by where the replicas are now.
 * @param sent the query of the last stage, then those of the producers
 */
function stagesOf(
  scope: PlanScope,
  choice: Choice,
  sent: readonly SentQuery[],
  x: Execution,
  dispatch: Dispatch,
): Task[][] | undefined {
  const { context } = scope.builder
  const { driver, producers } = choice.strategy
  const settings = Object.fromEntries(sharedSettings.map((name) => [name, String(x.session.numberSetting(name))]))
  const taskMaker = ({ tables, entries, planned, program }: SentQuery, partial: boolean, buckets: number) => {
    const common: Omit<Fragment, 'inputs'> = {
      program: program(x),
      at: dispatch.at,
      micros: [x.types.transactionMicros, x.types.statementMicros],
      settings,
      rows: tables.map(({ oid }) => [oid, relationRows(scope, oid)]),
      partial,
      readsLocally: buckets > 0 || choice.strategy.readsLocally,
      buckets,
      analyze: dispatch.analyze,
    }
    return (node: number, inputs: readonly FragmentInput[]): Task => ({
      node,
      id: dispatch.id(),
      fragment: {
        ...common,
        inputs: inputs.map((input) => ({ ...input, entry: entries.indexOf(planned[input.entry]) })),
      },
    })
  }
  const shares = divide(context, driver.storages, choice.strategy.keyType)
  const sideShares = producers.map(({ table }) => divide(context, table.storages))
  if (!shares?.length || sideShares.includes(undefined) || x.shared.has(choice)) return undefined
  try {
    const task = taskMaker(sent[0], choice.split.kind === 'Partial Aggregate', 0)
    if (producers.length === 0) return [shares.map((share) => task(share.node, sliceInputs(choice.strategy, share)))]
    const sides = producers.map(({ table }, i) => {
      const send = taskMaker(sent[i + 1], false, shares.length)
      const alone = { driver: { ...table, position: 0 }, aligned: [] }
      return sideShares[i]!.map((share) => send(share.node, sliceInputs(alone, share)))
    })
    const inputsOf = (bucket: number): FragmentInput[] =>
      producers.map(({ table, columns }, i) => {
        const sources = sides[i].map(({ node, id }) => ({ node, fragment: id, bucket }))
        return { kind: 'shuffle', entry: table.position, fraction: 1 / shares.length, columns, sources, first: i === 1 }
      })
    return [sides.flat(), shares.map(({ node }, bucket) => task(node, inputsOf(bucket)))]
  } catch (error) {
    if (!(error instanceof DbError) || error.code === 'query_canceled') throw error
    // A constant has raised an error, which the query may never reach. A subquery cannot resume after one.
    x.shared.set(choice, error)
    return undefined
  }
}
