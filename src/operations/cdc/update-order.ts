/**
 * Orders a commit's updates of one table for a consumer with the same unique indexes: a row gives up a value before
 * another takes it. This is a topological sort. A cycle, such as a swap, is broken by splitting one of its updates into a
 * delete and an insert.
 */

import { getOrInsert } from '../../base/index.ts'
import { usesOf } from '../../sql/bind/dependencies.ts'
import type { IndexInfo } from '../../sql/catalog/descriptors.ts'
import type { TableAccess } from '../../sql/execute/tables.ts'
import type { QueryContext } from '../../sql/session/contexts.ts'
import { firstUserOid } from '../../sql/types/oids.ts'
import type { Value } from '../../sql/types/type.ts'
import { LockOwner } from '../../transaction/index.ts'
import type { RowChange } from './row-changes.ts'
import { compileRowTest } from './row-test.ts'

/** A commit with more updates of unique values is ordered in pieces of this size. */
const maxHeldBytes = 64 * 1024 * 1024
const overheadBytes = 200

/** Returns a row's entry in a unique index, or undefined if it can conflict with none. */
type UniqueKey = (row: readonly Value[]) => string | undefined

interface Sink {
  push(change: RowChange): unknown
}

interface Held {
  readonly change: RowChange
  /** The index entries that the row gains. */
  readonly taken: string[]
  state: 'waiting' | 'visiting' | 'split' | 'sent'
}

function uniqueKey(
  session: QueryContext,
  table: TableAccess,
  { columns, predicate, nullsNotDistinct }: IndexInfo,
): UniqueKey {
  const { descriptor, types } = table
  const exprs = [predicate ?? [], ...columns.map(({ expr }) => expr ?? [])].flat()
  const uses = usesOf(exprs, descriptor.oid)
  const textOf = (parts: unknown[]): string =>
    JSON.stringify(parts.map((part) => (part === null ? null : String(part))))
  const keyOf = (row: readonly Value[], n: number): unknown =>
    row[n - 1] === null ? null : types[n - 1].key(row[n - 1])
  // A consumer's session must not run users' code, so the columns that such an index reads stand in for its entry.
  if (
    [...uses.functions, ...uses.operators].some((oid) => oid >= firstUserOid) ||
    [...uses.types].some((oid) => oid >= firstUserOid && session.catalog.type(oid)?.form !== 'enum')
  ) {
    const keyed =
      usesOf(
        columns.flatMap(({ expr }) => expr ?? []),
        descriptor.oid,
      ).relations.get(descriptor.oid) ?? []
    const read = [...columns.map(({ column }) => column), ...keyed].filter((n) => n > 0)
    return (row) => textOf(read.map((n) => keyOf(row, n)))
  }
  const tx = session.database.store.begin(new LockOwner(0), 'read committed', true)
  tx.rollback()
  const test = exprs.length === 0 ? undefined : compileRowTest(session, tx, descriptor, () => exprs)
  return (row) => {
    let at = 0
    const evaluate = (): Value => test!.conditions[at++](test!.x)
    test?.load(row)
    if (predicate !== undefined && evaluate() !== true) return undefined
    const parts = columns.map(({ column, type }) => {
      if (column > 0) return keyOf(row, column)
      const value = evaluate()
      return value === null ? null : session.types.types.type(type).key(value)
    })
    return nullsNotDistinct || !parts.includes(null) ? textOf(parts) : undefined
  }
}

export class UpdateOrder {
  readonly #session: QueryContext
  readonly #keys = new WeakMap<TableAccess, readonly UniqueKey[]>()
  #held: Held[] = []
  /** By the index entries that they give up. */
  readonly #holders = new Map<string, Held>()
  #bytes = 0

  constructor(session: QueryContext) {
    this.#session = session
  }

  get size(): number {
    return this.#held.length
  }

  /** Passes a change on to `out`, or holds it until `flush`. Changes must arrive in the feed's order. */
  add(change: RowChange, bytes: number, out: Sink): void {
    const first = this.#held[0]?.change
    const continues =
      change.action === 'update' && change.table === first?.table && change.timestamp === first.timestamp
    if (!continues || this.#bytes > maxHeldBytes) this.flush(out)
    let held: Held | undefined
    const keys = change.action === 'update' ? this.#keysOf(change.table) : []
    for (let i = 0; i < keys.length; i++) {
      const [before, after] = [keys[i](change.old!), keys[i](change.row!)]
      if (before === after) continue
      held ??= { change, taken: [], state: 'waiting' }
      if (before !== undefined) this.#holders.set(`${i}${before}`, held)
      if (after !== undefined) held.taken.push(`${i}${after}`)
    }
    if (held === undefined) return void out.push(change)
    this.#held.push(held)
    this.#bytes += bytes + overheadBytes
  }

  /** A depth-first search with its own stack, since a chain may be as long as the commit. */
  flush(out: Sink): void {
    if (this.#held.length === 0) return
    for (const root of this.#held)
      for (const stack = [root]; stack.length > 0;) {
        const top = stack.at(-1)!
        const { change } = top
        if (top.state === 'waiting') top.state = 'visiting'
        if (top.taken.length === 0) {
          if (top.state === 'visiting') out.push(change)
          if (top.state === 'split') out.push({ ...change, action: 'insert', old: undefined, splitFrom: change })
          top.state = 'sent'
          stack.pop()
          continue
        }
        const holder = this.#holders.get(top.taken.pop()!)
        if (holder?.state === 'waiting') stack.push(holder)
        else if (holder?.state === 'visiting') {
          holder.state = 'split'
          out.push({ ...holder.change, action: 'delete', row: undefined, splitFrom: holder.change })
        }
      }
    this.#held = []
    this.#holders.clear()
    this.#bytes = 0
  }

  #keysOf(table: TableAccess): readonly UniqueKey[] {
    return getOrInsert(this.#keys, table, () => {
      const unique = table.indexes.map(({ info }) => info).filter((info) => info.unique && info.build === undefined)
      return unique.map((info) => uniqueKey(this.#session, table, info))
    })
  }
}
