/** Runs a query that has moved to this worker thread, in a copy of its session. It advances only while its rows are pulled. */
import { DbError, END, knobs, ROW, WAIT } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { ParameterTypes } from '../../sql/bind/context.ts'
import { RowSerializer } from '../../sql/execute/spill.ts'
import { makePlan } from '../../sql/plan/plan.ts'
import type { MovedRows, QueryImage } from '../../sql/ports/long-work-threads.ts'
import type { Query } from '../../sql/query.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { PlanRun } from '../../sql/session/portals/run-plan.ts'
import { parseTreeBytes } from '../../sql/session/statements/prepared-statement.ts'
import type { Field } from '../../sql/session-api.ts'
import type { Value } from '../../sql/types/type.ts'

export class WorkerQuery {
  readonly #session: ClientSession
  readonly #notices: MovedRows['notices'][number][] = []
  readonly #start: () => void
  #run: PlanRun | undefined
  #fields: readonly Field[] = []
  #pulling: Promise<unknown> = Promise.resolve()

  /** @param id names the engine's view that is pinned for it, in a cluster */
  constructor(database: Database, id: string, image: QueryImage) {
    const options = { user: image.user, database: '', parameters: new Map(), client: '', isCopy: true }
    this.#session = database.addSession(image.processId, image.databaseOid, image.roles[0], options)
    this.#start = () => this.#plan(id, image)
  }

  #plan(id: string, image: QueryImage): void {
    const session = this.#session
    const { types, database } = session
    const { text, values: bytes, parameterTypes } = image
    session.settings.restore(image.settings)
    ;[, session.sessionRole, session.role] = image.roles
    session.latestStatement.text = text
    types.notice = (...notice) => {
      if (!this.#notices.some(([message]) => message === notice[0])) this.#notices.push(notice)
    }
    const { catalog } = session
    const tx = Object.assign(session.block.open(), { isolation: 'repeatable read', readOnly: true })
    tx.readAt(image.at, id)
    session.startStatement()
    if (session.catalog !== catalog) throw catalogChanged()
    ;[types.transactionMicros, types.statementMicros] = image.micros
    // Cardinality feedback recognizes a query by its identity.
    const key = String(image.statement)
    const query =
      database.plans.get<Query>('moved', key) ??
      database.plans.set('moved', key, image.query, parseTreeBytes(text)).value!
    const parameters = new ParameterTypes(parameterTypes)
    const serializer = new RowSerializer(parameterTypes.map((oid) => types.types.type(oid)))
    const values = (parameters.values = serializer.read(bytes, new DataView(bytes.buffer, bytes.byteOffset), 0))
    const context = { ...session.bindContext(text, parameters), fenceOf: undefined, hosts: undefined }
    const plan = makePlan(context, query, session.tables, session.tableRows)
    this.#fields = plan.fields!
    this.#run = new PlanRun(session, plan, values, Number.POSITIVE_INFINITY)
  }

  pull(): Promise<MovedRows> {
    const pulled = this.#pull()
    this.#pulling = pulled.catch(() => {})
    return pulled
  }

  async #pull(): Promise<MovedRows> {
    const session = this.#session
    const { task } = session
    task.resume()
    try {
      if (this.#run === undefined) this.#start()
      const [run, fields, out] = [this.#run!, this.#fields, new ByteWriter()]
      const serializer = new RowSerializer(
        fields.map(({ type }) => type),
        true,
      )
      const row: Value[] = fields.map(() => null)
      let hasEnded = false
      while (!hasEnded && out.length < knobs.movedBatchBytes) {
        const step = run.next(false)
        if (step === ROW) {
          for (let i = 0; i < row.length; i++) row[i] = run.x.r[fields[i].slot]
          serializer.write(row, out)
        } else if (step === END) hasEnded = true
        // A client that asked for a few rows must not wait for a whole batch.
        else if (step !== WAIT && out.length > 0) {
          await task.yield()
          break
        } else await (step === WAIT ? task.wait(session.ready()) : task.yield())
        if (session.cancelled !== undefined) throw session.cancelled
      }
      task.suspend()
      return {
        rows: new Uint8Array(out.copy()),
        notices: this.#notices.splice(0),
        usedMicros: hasEnded ? task.usedMicros : undefined,
      }
    } catch (error) {
      task.suspend()
      throw typeof error === 'symbol'
        ? new DbError('feature_not_supported', 'the query cannot run on a worker thread')
        : error
    }
  }

  async close(): Promise<void> {
    const session = this.#session
    session.cancel()
    await this.#pulling
    this.#run?.close()
    // The client's own transaction is the one that the statistics count.
    session.block.tx?.rollback()
    session.block.tx = undefined
    session.close()
  }
}

export const catalogChanged = (): DbError =>
  new DbError('object_not_in_prerequisite_state', "the catalog is newer than the query's snapshot")
