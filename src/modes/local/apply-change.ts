/** Decides which row events of a bridged table are newer than its rows, and hands those to the applier. */

import { DbError, maxSkewMicros } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { cellToleranceMicros } from '../../events/local-tables/row-event.ts'
import type { StoredEvent } from '../../events/store/index.ts'
import { sleep } from '../../io/index.ts'
import { Applier, commit, drive, type Values } from '../../operations/apply/applier.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { WorkerContext } from '../../sql/session/contexts.ts'
import { asOwner } from '../../sql/session/restricted.ts'
import { releaseSavepoint } from '../../sql/session/transaction/savepoints.ts'
import { originOf, primaryColumns, publishedName, put, type RowTime, rowTime, stampKey } from './bridge.ts'
import { type Change, changeOf } from './change.ts'
import { RowJson } from './row-json.ts'

const decoder = new TextDecoder()

export class TableChanges {
  readonly #session: WorkerContext
  readonly #table: RelationDescriptor
  readonly #name: string
  readonly #origin: string
  readonly #applier: Applier
  readonly #json: RowJson
  /** What this transaction has applied, by row key. */
  readonly #applied = new Map<string, RowTime>()

  /** For a session whose transaction has begun. */
  static async of(session: WorkerContext, table: RelationDescriptor): Promise<TableChanges> {
    return new TableChanges(session, table, (await originOf(session.transaction())) ?? '')
  }

  private constructor(session: WorkerContext, table: RelationDescriptor, origin: string) {
    this.#session = session
    session.block.commitsRestricted = true
    this.#table = table
    this.#name = publishedName(session.catalog, table)
    this.#origin = origin
    this.#json = new RowJson(table, session.types, undefined)
    this.#applier = new Applier(session)
  }

  /**
   * Applies the changes of other origins, but those of rows that have a newer one. A row that refers to another may come
   * before it: what is refused is tried again after the others. Raises what refuses the first that cannot be applied.
   */
  async apply(events: readonly StoredEvent[]): Promise<void> {
    let left = events
    while (left.length > 0) {
      const refused: StoredEvent[] = []
      let reason: unknown
      for (const event of left) {
        this.#session.block.savepoint('change')
        try {
          await this.#apply(event)
          releaseSavepoint(this.#session, 'change')
        } catch (error) {
          if (!(error instanceof DbError) || events.length === 1) throw error
          this.#session.procedures.abandon()
          this.#session.block.rollbackTo('change')
          releaseSavepoint(this.#session, 'change')
          if (refused.push(event) === 1) reason = error
        }
      }
      if (refused.length === left.length) throw reason
      left = refused
    }
  }

  async #apply({ value, timestamp }: StoredEvent): Promise<void> {
    const change = changeOf(value)
    if (change === undefined || change.table !== this.#name || change.origin === this.#origin) return
    // Stores see to it that an event's own time is not far ahead; whoever says more is believed by nobody.
    if (change.commit > timestamp + cellToleranceMicros) return
    await this.#itsTime(change)
    // Values come from the event's text: its numbers may have more digits than JavaScript's.
    const text = decoder.decode(value)
    const keyValues = await this.#read(primaryColumns(this.#table)!, ['key'], text)
    const key = this.#keyOf(keyValues)
    if (key === undefined) return
    await this.#run(this.#applier.lock([key]))
    const id = Buffer.from(key).toString('latin1')
    const newest = this.#applied.get(id) ?? (await this.newest(key))
    if (newest !== undefined && !isNewer(change, newest)) return
    if (change.op === 'delete') await this.#run(this.#applier.delete(this.#table, [keyValues]))
    else {
      const columns = this.#table.columns.filter((c) => !c.dropped && c.generated === undefined).map((c) => c.number)
      const values = await this.#read(columns, ['row', 'key'], text)
      await this.#run(this.#applier.upsert(this.#table, columns, [values]))
    }
    const time = { at: change.commit, origin: change.origin }
    put(this.#session.transaction(), stampKey(this.#table, key), time)
    this.#applied.set(id, time)
  }

  /**
   * What is committed here after a change that was applied must be later than it: others would keep the older one. Raises
   * clock_skewed for one that was committed by a clock far ahead.
   */
  async #itsTime({ commit }: Change): Promise<void> {
    const { clock, tasks } = this.#session.database.io
    const ahead = commit - clock.wallMicros()
    if (ahead < 0) return
    if (ahead > maxSkewMicros)
      throw new DbError(
        'clock_skewed',
        `the change's timestamp is ${Math.ceil(ahead / 1e6)} s ahead of the local clock`,
        {
          hint: 'Correct the clocks on both sides. The change is applied once the local clock catches up.',
        },
      )
    await sleep(tasks, Math.ceil(ahead / 1000) + 1)
  }

  /** When the row was changed before this transaction. */
  newest(row: Uint8Array): Promise<RowTime | undefined> {
    return rowTime(this.#session.transaction(), this.#table, row, this.#origin)
  }

  commit(): Promise<void> {
    return this.#run(commit(this.#session))
  }

  /** Returns undefined if a key column is NULL. */
  #keyOf(values: Values): Uint8Array | undefined {
    const { key, keyColumns } = this.#session.tables.access(this.#session.catalog, this.#table)
    const out = new ByteWriter(64)
    key.start(out)
    for (const [i, number] of keyColumns.entries()) if (key.write(i, values[number - 1], out)) return undefined
    return out.copy()
  }

  /** Converts the members of the event's objects to the values of some columns, and checks their domains. */
  async #read(columns: readonly number[], objects: readonly string[], event: string): Promise<Values> {
    const values = this.#json.decodeChange(event, objects, columns)
    await this.#run(this.#applier.checkDomains(this.#table, columns, [values]))
    return values
  }

  #run<T>(steps: Writing<T>): Promise<T> {
    const session = this.#session
    return drive(
      session.database,
      session,
      asOwner(session, this.#table.owner, () => steps),
    )
  }
}

function isNewer(change: Change, { at, origin }: RowTime): boolean {
  return change.commit > at || (change.commit === at && change.origin > origin)
}
