/**
 * Applies and reverts migrations. Each runs in one transaction with its row in public.lattice_migrations.
 *
 * A script marked "no transaction" commits statement by statement, and its row last.
 *
 * An advisory lock queues concurrent runs. If a failover loses that lock, the row's primary key still lets only one
 * transaction apply or revert a migration.
 */
import { type Client, DbError, type Transaction } from '../../client/index.ts'
import { formatError } from '../shell/error-text.ts'
import { type Migration, runsInTransaction, type Script, type Statement, statementsOf } from './migration-files.ts'

const table = 'public.lattice_migrations'
const lock = `pg_catalog.hashtext('${table}')`
const reset = 'RESET SESSION AUTHORIZATION; RESET ROLE; RESET ALL'

export interface MigrationStatus {
  readonly version: number
  readonly name: string
  readonly state: 'applied' | 'pending' | 'edited' | 'missing'
  readonly appliedAt?: Date
}

interface Applied {
  readonly version: number
  readonly name: string
  readonly checksum: string
  readonly applied_at: Date
}

export class Migrator {
  readonly #db: Client
  readonly #migrations: ReadonlyMap<number, Migration>
  readonly #report: (line: string) => void

  /** @param db must have a single session, which holds the lock */
  constructor(db: Client, migrations: readonly Migration[], report: (line: string) => void) {
    this.#db = db
    this.#migrations = new Map(migrations.map((migration) => [migration.version, migration]))
    this.#report = report
  }

  /** In version order. Writes nothing. */
  async status(): Promise<MigrationStatus[]> {
    const { rows } = await this.#db.query<Applied>(`select * from ${table}`).catch((error: unknown) => {
      if (error instanceof DbError && error.code === 'undefined_table') return { rows: [] }
      throw error
    })
    const all = new Map<number, MigrationStatus>()
    for (const { version, name } of this.#migrations.values()) all.set(version, { version, name, state: 'pending' })
    for (const { version, name, checksum, applied_at: appliedAt } of rows) {
      const file = this.#migrations.get(version)
      const state = file === undefined ? 'missing' : file.checksum === checksum ? 'applied' : 'edited'
      all.set(version, { version, name: file?.name ?? name, state, appliedAt })
    }
    return [...all.values()].sort((a, b) => a.version - b.version)
  }

  /** Applies the pending migrations up to a version. Returns how many. */
  async up(to = Number.POSITIVE_INFINITY): Promise<number> {
    await this.#lock()
    const pending = (await this.#verified('pending')).filter(({ version }) => version <= to)
    const steps = pending.map((migration) => ({ ...migration, statements: statementsOf(migration.up) }))
    if (steps.length === 0) return 0
    await this.#db.query(`create table if not exists ${table} (version bigint primary key, name text not null,
      checksum text not null, applied_at timestamptz not null default now())`)
    const claim = `insert into ${table} (version, name, checksum) values ($1, $2, $3) on conflict do nothing`
    for (const { version, name, checksum, up, statements } of steps) {
      this.#report(`applying ${up.path}`)
      await this.#run(up, statements, claim, [version, name, checksum])
    }
    return steps.length
  }

  /** Reverts the migrations above a version, or else the highest one. Returns how many. */
  async down(to?: number): Promise<number> {
    // Chosen before waiting for the lock, so that two runs at once revert the same migration.
    const seen = await this.#verified('applied')
    const chosen = to === undefined ? seen.slice(-1) : seen.filter(({ version }) => version > to)
    await this.#lock()
    const applied = await this.#verified('applied')
    const newer = applied.find((migration) => migration.version > chosen[0]?.version && !chosen.includes(migration))
    if (newer !== undefined) {
      const hint = 'Check lattice migrate status, and run the command again.'
      throw new DbError('object_in_use', `another run has just applied ${newer.up.path}`, { hint })
    }
    const steps = applied
      .filter((migration) => chosen.includes(migration))
      .map(({ version, name, up, down }) => {
        if (down !== undefined) return { version, down, statements: statementsOf(down) }
        throw new DbError('undefined_file', `${up.path} cannot be reverted`, {
          hint: `Write ${name}.down.sql, or a section after "-- down".`,
        })
      })
    for (const { version, down, statements } of steps.reverse()) {
      this.#report(`reverting with ${down.path}`)
      await this.#run(down, statements, `delete from ${table} where version = $1`, [version])
    }
    return steps.length
  }

  async #lock(): Promise<void> {
    const { rows } = await this.#db.query<{ taken: boolean }>(`select pg_try_advisory_lock(${lock}) as taken`)
    if (rows[0].taken) return
    this.#report('waiting for another run of lattice migrate')
    await this.#db.query(`select pg_advisory_lock(${lock})`)
  }

  /** Returns the migrations in a state. Throws if the file of any applied one is edited or missing. */
  async #verified(wanted: 'applied' | 'pending'): Promise<Migration[]> {
    const all = await this.status()
    for (const { version, name, state } of all) {
      if (state !== 'edited' && state !== 'missing') continue
      const message =
        state === 'edited'
          ? `${this.#migrations.get(version)!.up.path} was edited after it was applied`
          : `${name} was applied, but its file is missing`
      const hint = 'Restore the file, and make the change in a new migration.'
      throw new DbError('object_not_in_prerequisite_state', message, { hint })
    }
    return all.filter(({ state }) => state === wanted).map(({ version }) => this.#migrations.get(version)!)
  }

  /** @param claim changes the migration's row. If it changes none, another run has done the work. */
  async #run(script: Script, statements: readonly Statement[], claim: string, values: unknown[]): Promise<void> {
    const { path } = script
    const transactional = runsInTransaction(script, statements)
    let running: Statement | undefined
    let committing = false
    const body = async (tx: Transaction): Promise<void> => {
      committing = false
      running = undefined
      if ((await tx.query(claim, values)).rowCount === 0) return
      if (transactional) for (running of statements) await tx.script(running.text)
      running = undefined
      // A file's SET must not reach the next file, whose effect would then depend on what else was pending.
      await tx.script(reset)
      committing = true
    }
    const run = async (): Promise<void> => {
      if (!transactional) {
        for (running of statements) await this.#db.script(running.text)
        await this.#db.script(reset)
      }
      await this.#db.transaction(body)
    }
    await run().catch((error: unknown) => {
      if (!(error instanceof DbError)) throw error
      const unknown = committing && /^(08|57P|40003)/.test(error.sqlstate)
      throw new DbError(error.code, `${path}${running === undefined ? '' : `, line ${running.line}`}: failed`, {
        detail: formatError(error, running?.text ?? '', 'ERROR', true).trimEnd(),
        hint: unknown ? 'Run lattice migrate status to see whether it committed.' : remedy(error, transactional),
        cause: error,
      })
    })
  }
}

function remedy({ code }: DbError, transactional: boolean): string {
  if (!transactional)
    return 'The statements before this line stay applied, and the next run repeats them. Write them with IF NOT EXISTS.'
  if (code === 'active_sql_transaction') return 'The file was rolled back. Add the line "-- no transaction" to it.'
  return 'The file was rolled back. Correct it and run the command again.'
}
