/** Plans fragments, each in a session of its own, and keeps the plans of finished ones for the query's next execution. */
import { knobs, TextCache } from '../../base/index.ts'
import { ParameterTypes } from '../bind/context.ts'
import type { Fragment } from '../execute/distributed/fragment.ts'
import { FragmentInputs } from '../plan/distributed/fragment-inputs.ts'
import { isReusable, makePlan, type Plan } from '../plan/plan.ts'
import type { QueryContext, TransactionControl } from '../session/contexts.ts'
import { type Database, superuser } from '../session/database/database.ts'
import { ownSession } from '../session/database/internal-sessions.ts'

export class FragmentPlanner {
  readonly session: QueryContext & TransactionControl
  /** Everything that the plan depends on, or undefined if it serves only one execution. */
  readonly key: string | undefined
  #planned: { readonly plan: Plan; readonly inputs: FragmentInputs } | undefined

  constructor(database: Database, fragment: Fragment, key: string | undefined) {
    this.key = key
    this.session = ownSession(database, fragment.database, superuser)
  }

  /** Call it within the session's statement. */
  plan({ query, tables, partial, readsLocally, inputs: given }: Fragment): { plan: Plan; inputs: FragmentInputs } {
    const { session } = this
    const known = this.#planned?.plan
    if (known?.catalog === session.catalog && isReusable(known, session.clock)) return this.#planned!
    const inputs = new FragmentInputs(query, given)
    const rows = new Map(tables.map(([oid, , count]) => [oid, count]))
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
        builder.readsLocally = readsLocally
        if (partial) builder.partialQueries.add(query)
      },
    )
    inputs.verify()
    return (this.#planned = { plan, inputs })
  }
}

export class FragmentPlans {
  readonly #database: Database
  readonly #idle = new TextCache<FragmentPlanner[]>(knobs.maxFragmentPlans, knobs.maxFragmentPlanCharacters)

  constructor(database: Database) {
    this.#database = database
  }

  take(fragment: Fragment): FragmentPlanner {
    const isRepeatable = fragment.analyze === 'no' && fragment.inputs.every(({ kind }) => kind === 'slice')
    const key = isRepeatable ? JSON.stringify({ ...fragment, at: 0, micros: 0 }) : undefined
    return (key && this.#idle.use(key)?.pop()) || new FragmentPlanner(this.#database, fragment, key)
  }

  /** An idle session holds nothing but memory, so one that the cache evicts need not be closed. */
  release(planner: FragmentPlanner, hasSucceeded: boolean): void {
    const { key, session } = planner
    if (key === undefined || !hasSucceeded || session.cancelled !== undefined) return session.close()
    session.block.abort()
    this.#idle.set(key, [planner])
  }
}
