/** Runs a query or a DO block that has moved to this worker thread, in a copy of its session. It advances only while it is pulled. */
import { DbError, END, knobs, leaveWorker, ROW, type Step, WAIT } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { ParameterTypes } from '../../sql/bind/context.ts'
import { Account } from '../../sql/execute/execution.ts'
import { RowSerializer } from '../../sql/execute/spill.ts'
import { makePlan } from '../../sql/plan/plan.ts'
import type { MovedNotice, MovedQuery, MovedRows, QueryWork, ReadGrant } from '../../sql/ports/long-work-threads.ts'
import type { Query } from '../../sql/query.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { PlanRun } from '../../sql/session/portals/run-plan.ts'
import { applyImage } from '../../sql/session/session-image.ts'
import { parseTreeBytes } from '../../sql/session/statements/prepared-statement.ts'
import type { Value } from '../../sql/types/type.ts'
import type { MovedTransaction } from '../../transaction/threads/moved-transaction.ts'
import type { WorkerStore } from '../../transaction/threads/worker-store.ts'

interface Run {
  /** After ROW, the row has been written to `out`. */
  next(out: ByteWriter): Step
  close(): void
}

export class WorkerQuery {
  readonly #session: ClientSession
  readonly #id: string
  readonly #image: MovedQuery
  readonly #notices: MovedNotice[] = []
  readonly #held: Account
  #out = new ByteWriter()
  #tx: MovedTransaction | undefined
  #run: Run | undefined
  #pulling: Promise<unknown> = Promise.resolve()

  /** @param id names the engine's views that are pinned for it, in a cluster */
  constructor(database: Database, store: WorkerStore, id: string, image: MovedQuery) {
    const { processId, databaseOid, role, user } = image.session
    const options = { user, database: '', parameters: new Map(), client: '', isCopy: true, isMoved: true }
    this.#session = database.addSession(processId, databaseOid, role, options)
    this.#id = id
    this.#image = image
    this.#held = new Account(this.#session)
    store.movedOwners.add(this.#session.owner)
    if (image.roleMemory !== undefined) database.memory.role(role).counters = image.roleMemory
  }

  #begin(): MovedTransaction {
    const session = this.#session
    const image = this.#image
    const { types } = session
    session.temporarySchema = image.temporarySchema
    applyImage(session, image.session)
    session.latestStatement.text = image.text
    const told = new Set<string>()
    types.notice = (...once) => {
      if (!told.has(once[0]) && told.add(once[0])) this.#notices.push({ once })
    }
    session.notice = (...raised) => void this.#notices.push({ raised })
    const { catalog } = session
    // The client's transaction records the reads of a serializable one.
    const isolation = image.isolation === 'serializable' ? 'repeatable read' : image.isolation
    session.block.nextIsolation = image.isolation
    const tx = Object.assign(session.block.open(), { isolation, readOnly: image.readOnly })
    session.startStatement()
    if (session.catalog !== catalog) throw catalogChanged()
    ;[types.transactionMicros, types.statementMicros] = image.micros
    return tx as unknown as MovedTransaction
  }

  #plan({ statement, query: bound, parameterTypes, values: bytes }: QueryWork): Run {
    const session = this.#session
    const { types, database } = session
    const { text } = this.#image
    // Cardinality feedback recognizes a query by its identity.
    const key = String(statement)
    const query =
      database.plans.get<Query>('moved', key) ?? database.plans.set('moved', key, bound, parseTreeBytes(text)).value!
    const parameters = new ParameterTypes(parameterTypes)
    const given = new RowSerializer(parameterTypes.map((oid) => types.types.type(oid)))
    const values = (parameters.values = given.read(bytes, new DataView(bytes.buffer, bytes.byteOffset), 0))
    const plan = makePlan(session.bindContext(text, parameters), query, session.tables, session.tableRows)
    const fields = plan.fields!
    const serializer = new RowSerializer(
      fields.map(({ type }) => type),
      true,
    )
    const row: Value[] = fields.map(() => null)
    const run = new PlanRun(session, plan, values, Number.POSITIVE_INFINITY)
    return {
      next(out: ByteWriter): Step {
        const step = run.next(false)
        if (step !== ROW) return step
        for (let i = 0; i < row.length; i++) row[i] = run.x.r[fields[i].slot]
        serializer.write(row, out)
        return ROW
      },
      close: () => run.close(),
    }
  }

  #block(): Run {
    const block = this.#session.procedures.block(this.#image.text)
    return { next: () => block.next().value ?? END, close: () => void block.return() }
  }

  pull(grant: ReadGrant | undefined): Promise<MovedRows> {
    const pulled = this.#pull(grant)
    this.#pulling = pulled.catch(() => {})
    return pulled
  }

  async #pull(grant: ReadGrant | undefined): Promise<MovedRows> {
    const { task } = this.#session
    const { work, holdsRows } = this.#image
    task.resume()
    try {
      const tx = (this.#tx ??= this.#begin())
      if (grant !== undefined) tx.grant(grant.at, grant.tables, this.#id)
      this.#run ??= work === undefined ? this.#block() : this.#plan(work)
      const hasEnded = await this.#advance(this.#run, tx)
      const rows = new Uint8Array(hasEnded || !holdsRows ? this.#out.copy() : [])
      if (!holdsRows) this.#out = new ByteWriter()
      task.suspend()
      const usedMicros = hasEnded ? task.usedMicros : undefined
      return { rows, notices: this.#notices.splice(0), wants: tx.wanted, usedMicros }
    } catch (error) {
      task.suspend()
      throw typeof error === 'symbol'
        ? new DbError('feature_not_supported', 'the query cannot run on a worker thread')
        : error
    }
  }

  /** Runs until there is something to tell the main thread. Returns whether the work has ended. */
  async #advance(run: Run, tx: MovedTransaction): Promise<boolean> {
    const session = this.#session
    const { task } = session
    const { holdsRows } = this.#image
    const out = this.#out
    while (holdsRows || out.length < knobs.movedBatchBytes) {
      const before = out.length
      const step = run.next(out)
      if (step === END) return true
      if (step === WAIT && tx.wanted !== undefined) break
      if (step !== ROW) await (step === WAIT ? task.wait(session.ready()) : task.yield())
      else if (holdsRows) {
        if (out.length > knobs.maxHeldMovedBytes) throw leaveWorker
        this.#held.grow(out.length - before)
      }
      if (session.cancelled !== undefined) throw session.cancelled
      // A client that asked for a few rows must not wait for a whole batch.
      if (step !== ROW && step !== WAIT && (this.#notices.length > 0 || (!holdsRows && out.length > 0))) break
    }
    return false
  }

  async close(): Promise<void> {
    const session = this.#session
    session.cancel()
    await this.#pulling
    session.procedures.abandon()
    this.#run?.close()
    // The client's own transaction is the one that the statistics count, and its session drops the temporary schema.
    session.block.tx?.rollback()
    session.block.tx = undefined
    session.temporarySchema = 0
    session.close()
  }
}

export const catalogChanged = (): DbError =>
  new DbError('object_not_in_prerequisite_state', "the catalog is newer than the query's snapshot")
