/**
 * Drops the temporary schema of an ended session when permanent objects depend on it, such as a function that reads its table.
 * Those go too, as in PostgreSQL, which needs their locks and thus a transaction.
 */
import { knobs } from '../../base/index.ts'
import { PeriodicTask } from '../../io/index.ts'
import type { SchemaDescriptor } from '../catalog/descriptors.ts'
import { catalogObject } from '../ddl/dependency/dependency-graph.ts'
import { findDependents } from '../ddl/dependency/dependency-walk.ts'
import { dropObjects } from '../ddl/dependency/drop-objects.ts'
import { withClaims } from '../ddl/object-locks.ts'
import { inBackground } from '../session/database/background.ts'
import { type Database, superuser } from '../session/database/database.ts'
import type { DatabaseService } from '../session/modules.ts'

export class TemporaryDependents implements DatabaseService {
  readonly #database: Database
  readonly #task: PeriodicTask
  /** The schemas to drop, each with the OID of its database. */
  readonly #pending = new Map<SchemaDescriptor, number>()
  #isStarted = false

  constructor(database: Database) {
    this.#database = database
    const period = (): number => (this.#pending.size > 0 ? knobs.definitionRepairMs : Number.POSITIVE_INFINITY)
    this.#task = new PeriodicTask(database.io, 'temporary objects', period, () => this.#drop(), { bestEffort: true })
  }

  takesTemporary(databaseOid: number, schema: SchemaDescriptor): boolean {
    const catalog = this.#database.catalog(databaseOid)
    const isSelfContained = findDependents(catalog, [catalogObject(schema)]).every(({ object: { holder } }) => {
      const placed = holder?.kind === 'trigger' ? catalog.relationOf(holder.table) : holder
      return placed === undefined || placed === schema || ('schema' in placed && placed.schema === schema.oid)
    })
    if (isSelfContained) return false
    this.#pending.set(schema, databaseOid)
    if (this.#isStarted) this.#task.runNow()
    return true
  }

  reservesProcess(processId: number): boolean {
    return [...this.#pending.keys()].some(({ name }) => name === `pg_temp_${processId}`)
  }

  async migrate(): Promise<void> {
    // The task tries again, and reports a failure.
    await this.#drop().catch(() => {})
  }

  start(): void {
    this.#isStarted = true
    if (this.#pending.size > 0) this.#task.start()
  }

  stop(): Promise<void> {
    return this.#task.stop()
  }

  async #drop(): Promise<void> {
    const [database, stopped] = [this.#database, (): boolean => this.#task.stopped]
    for (const [ended, databaseOid] of this.#pending) {
      if (database.catalog(databaseOid).schema(ended.oid) !== undefined)
        await inBackground({ database, databaseOid, name: 'temporary objects', stopped }, superuser, (session) =>
          withClaims(session, function* () {
            const schema = session.catalog.schema(ended.oid)
            if (schema !== undefined) yield* dropObjects(session, [catalogObject(schema)], 'silent')
            return { tag: 'DROP SCHEMA' }
          }),
        )
      this.#pending.delete(ended)
    }
  }
}
