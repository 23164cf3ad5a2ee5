import type { BindContext } from '../../bind/context.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { Node } from '../../parse/parser.ts'
import { parse } from '../../parse/parser.ts'
import { PlanCache } from '../../plan/plan-cache.ts'
import type { Query } from '../../query.ts'
import type { Field, Prepared } from '../../session-api.ts'
import type { Type } from '../../types/type.ts'
import type { ListColumn, Lists } from './lists.ts'
import type { Lifted } from './literals.ts'
import type { CacheEntry } from './plan-store.ts'
import type { StatementCounts } from './statement-statistics.ts'

/** Estimate: the heap of a parse tree and its bound query. */
const [statementBytes, characterBytes, columnBytes] = [2_000, 40, 300]

export class PreparedStatement implements Prepared {
  readonly text: string
  #node: Node | undefined
  readonly parameterTypes: readonly Type[]
  fields: readonly Field[] | undefined
  query: Query | undefined
  readonly plans = new PlanCache()
  catalog: Catalog
  dependencies: BindContext['dependencies']
  /** The key of the `CacheScope` that it was bound in. */
  scope: string
  /** Set once it is in the plan cache. Other sessions may then run it, so it is never bound again. */
  entry: CacheEntry<PreparedStatement> | undefined
  /** Shared by statements that differ in literals. */
  lifted: Lifted | undefined
  /** Set while the statement runs through the template of its long lists, and is not bound itself. */
  lists: Lists | undefined
  /** Of such a template: the types of the values in each list. */
  listColumns: readonly (readonly ListColumn[])[] | undefined
  /** Of such a template: the byte offsets of the literals in its lists. */
  listLiterals: readonly number[] | undefined
  readonly preparedMicros: number
  /** Where its text begins in that which places of its parts are counted in. Bytes. */
  startByte = 0
  /** The PREPARE statement that made it, when one did. */
  source: string | undefined
  /** Its entry in the statement monitor. */
  counts: StatementCounts | undefined
  /** On a worker thread: its `query`, if that is known to need the ordering thread. */
  leavesWorker: Query | undefined

  constructor(
    text: string,
    node: Node | undefined,
    parameterTypes: readonly Type[],
    query: Query | undefined,
    fields: readonly Field[] | undefined,
    catalog: Catalog,
    dependencies: BindContext['dependencies'],
    scope: string,
    now: number,
  ) {
    this.text = text
    this.#node = node
    this.parameterTypes = parameterTypes
    this.query = query
    this.fields = fields
    this.catalog = catalog
    this.dependencies = dependencies
    this.scope = scope
    this.preparedMicros = now
  }

  /** An estimate. */
  get bytes(): number {
    const { text, fields, plans } = this
    return parseTreeBytes(text) + columnBytes * (fields?.length ?? 0) + plans.bytes(text.length)
  }

  get node(): Node | undefined {
    if (this.lists !== undefined) this.#node ??= parse(this.text)[0].node
    return this.#node
  }
}

/** Holds no plan, so that many sessions can prepare many statements. */
export class StatementHandle implements Prepared {
  readonly text: string
  readonly parameterTypes: readonly Type[]
  readonly fields: readonly Field[] | undefined
  readonly source: string | undefined
  readonly preparedMicros: number
  /** Where the statement was last found. */
  entry: CacheEntry<PreparedStatement> | undefined

  constructor({ text, parameterTypes, fields, source, entry }: Omit<StatementHandle, 'preparedMicros'>, now: number) {
    this.text = text
    this.parameterTypes = parameterTypes
    this.fields = fields
    this.source = source
    this.entry = entry
    this.preparedMicros = now
  }
}

export const parseTreeBytes = (text: string): number => statementBytes + characterBytes * text.length
