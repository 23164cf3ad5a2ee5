/** Plans fragments, each in a session of its own, and keeps the plans of finished ones for the query's next execution. */

import { DbError, knobs } from '../../base/index.ts'
import { ParameterTypes } from '../bind/context.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { Fragment } from '../execute/distributed/fragment.ts'
import type { ExpandedQuery } from '../plan/distributed/expansions.ts'
import { FragmentInputs } from '../plan/distributed/fragment-inputs.ts'
import { isReusable, makePlan, type Plan } from '../plan/plan.ts'
import type { Query } from '../query.ts'
import type { QueryContext, TransactionControl } from '../session/contexts.ts'
import { type Database, superuser } from '../session/database/database.ts'
import { ownSession } from '../session/database/internal-sessions.ts'
import { type Compiler, withConstants } from '../session/database/programs.ts'

export interface FragmentQuery {
  readonly catalog: Catalog
  readonly query: Query
  readonly expansions: ExpandedQuery['expansions']
  /** An idle session holds nothing but memory, so one that the cache evicts need not be closed. */
  idle?: FragmentPlanner | undefined
}

const compileQuery: Compiler<ExpandedQuery, FragmentQuery> = ({ body: { expansions, ...query } }, catalog) => ({
  catalog,
  query,
  expansions,
})

function isRepeatable({ analyze, inputs }: Fragment): boolean {
  return analyze === 'no' && inputs.every(({ kind }) => kind === 'slice')
}

/** Throws if this node defines a table differently. */
export function queryOf({ programs, hosts }: Database, fragment: Fragment): FragmentQuery {
  const text = withConstants(fragment.program)
  const variant = isRepeatable(fragment) && JSON.stringify({ ...fragment, program: '', at: 0, micros: 0 })
  const found = variant
    ? programs.load(text, compileQuery, variant, knobs.maxProgramCharacters / knobs.maxFragmentPlans)
    : programs.decode(text, compileQuery)
  if (found !== undefined) return found
  throw new DbError('object_not_in_prerequisite_state', `node ${hosts!.nodeId} has another definition of a table`)
}

export class FragmentPlanner {
  readonly session: QueryContext & TransactionControl
  readonly #source: FragmentQuery
  #planned: { readonly plan: Plan; readonly inputs: FragmentInputs } | undefined

  /** Takes the idle planner of an equal fragment, or makes one. Throws as `queryOf` does. */
  static take(database: Database, fragment: Fragment): FragmentPlanner {
    const source = queryOf(database, fragment)
    const planner = source.idle ?? new FragmentPlanner(database, source)
    source.idle = undefined
    return planner
  }

  private constructor(database: Database, source: FragmentQuery) {
    this.#source = source
    this.session = ownSession(database, source.catalog.databaseOid, superuser)
  }

  /** Call it within the session's statement. */
  plan({ rows: counts, partial, readsLocally, isWhole, inputs: given }: Fragment): {
    plan: Plan
    inputs: FragmentInputs
  } {
    const { session } = this
    const { query } = this.#source
    const known = this.#planned?.plan
    if (known?.catalog === session.catalog && isReusable(known, session.clock)) return this.#planned!
    const inputs = new FragmentInputs(query, given)
    const rows = new Map(counts)
    const bound = session.bindContext('', new ParameterTypes([]))
    // A fragment on a worker thread reads as a standalone node does.
    const context = bound.cluster === undefined ? { ...bound, fenceOf: undefined } : bound
    const plan = makePlan(
      context,
      query,
      session.tables,
      (oid) => rows.get(oid),
      false,
      (builder) => {
        builder.fragmentInputs = inputs
        builder.isRemoteQuery = isWhole === true
        builder.expansions = this.#source.expansions
        builder.readsLocally = readsLocally
        if (partial) builder.partialQueries.add(query)
      },
    )
    inputs.verify()
    return (this.#planned = { plan, inputs })
  }

  release(fragment: Fragment, hasSucceeded: boolean): void {
    const { session } = this
    if (!isRepeatable(fragment) || !hasSucceeded || session.cancelled !== undefined) return session.close()
    session.block.abort()
    this.#source.idle = this
  }
}
