/**
 * The steps of `lattice import postgres://…`. Their whole state is a subscription on the target and a publication on the
 * source, so any step can be interrupted and run again. The publication's comment records the source's tables at the start.
 */
import { hash, randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { type AnyRow, type Client, DbError } from '../../client/index.ts'
import { beginSnapshot } from '../../operations/import/subscriptions/publisher-queries.ts'
import { type Lsn, parseLsn } from '../../operations/import/subscriptions/subscription-records.ts'
import { quoteLiteral } from '../../sql/functions/string/quote.ts'
import type { PublisherConnection, TextRow } from '../../sql/ports/publisher.ts'
import { canonicalSettings } from '../../wire/pg-client/publisher-client.ts'
import { formatBytes } from '../format-bytes.ts'
import { dumpSchema, trySchema, unsupportedColumns } from './schema-copy.ts'
import {
  isUsers,
  missingRoles,
  type Obstacle,
  serverObstacles,
  type TableInfo,
  tableObstacles,
  tablesOf,
  tablesQuery,
} from './source-inventory.ts'
import { compareRows, linesOf, type RowReader } from './table-comparison.ts'

export interface StartOptions {
  readonly dryRun?: boolean
  readonly dataOnly?: boolean
  readonly skipUnsupported?: boolean
}

export const subscription = 'lattice_import'
const pollMs = 200
const reportMs = 2_000
/** The source must commit no change for this long before a cut-over. */
const quietMs = 1_000
/** A connection error must last this long to end the command. The subscription itself retries for ever. */
const outageMs = 60_000

const isTransient = (sqlstate: string): boolean => /^(08|40|57|55006)/.test(sqlstate)
const digestOf = ({ signature }: TableInfo): string => hash('sha1', signature).slice(0, 12)

/** Returns the name of the running import's publication and slot. */
export async function importName(target: Client): Promise<string | undefined> {
  const [row] = await target.sql`select subpublications[1] as name from pg_subscription
    where subname = ${subscription} and subdbid = (select oid from pg_database where datname = current_database())`
  return row?.name
}

export class DatabaseImport {
  readonly #connection: string
  readonly #source: PublisherConnection
  readonly #target: Client
  readonly #print: (line: string) => void

  /** @param target needs two sessions */
  constructor(connection: string, source: PublisherConnection, target: Client, print: (line: string) => void) {
    this.#connection = connection
    this.#source = source
    this.#target = target
    this.#print = print
  }

  /** Reports every obstacle. Without any, creates the schema and the subscription in one transaction. */
  async start(name: string, options: StartOptions): Promise<void> {
    const tables = tablesOf(await this.#source.query(tablesQuery))
    const obstacles = [...(await serverObstacles(this.#source)), ...tables.flatMap(tableObstacles)]
    await using tx = await this.#target.begin()
    if (!options.dataOnly) {
      const existing = await tx.sql`select rolname from pg_roles`
      const roles = await missingRoles(
        this.#source,
        existing.map(({ rolname }) => rolname),
      )
      if (roles.names.length > 0) this.#print(`new roles: ${roles.names.join(', ')}`)
      obstacles.push(...(await trySchema(tx, [...roles.statements, ...(await dumpSchema(this.#connection))])))
    }
    const present = new Set((await targetTables(tx)).map((table) => table.name))
    const unreadable = await unsupportedColumns(tx)
    obstacles.push(...unreadable.values())
    const published = tables.filter((table) => table.isLogged && present.has(table.name) && !unreadable.has(table.name))
    for (const { name: table } of options.dataOnly ? tables : []) {
      const object = `table ${table}`
      if (!present.has(table))
        obstacles.push({ object, cause: 'the target lacks it', remedy: 'Create it.', skippable: true })
      else if ((await tx.query(`select from only ${table} limit 1`)).rowCount > 0)
        obstacles.push({ object, cause: 'it has rows on the target', remedy: 'Truncate it.', skippable: false })
    }
    await this.#noteCollation(tx)
    this.#report(obstacles, options)
    this.#print(`${published.length} tables ${options.dryRun ? 'can be imported' : 'to import'}`)
    if (options.dryRun) return
    const recorded = JSON.stringify(Object.fromEntries(tables.map((table) => [table.name, digestOf(table)])))
    const members = published.length === 0 ? '' : `for table ${published.map((table) => `only ${table.name}`)}`
    await this.#source.query(`drop publication if exists ${name}; create publication ${name} ${members};
      comment on publication ${name} is ${quoteLiteral(recorded)}`)
    const create = `create subscription ${subscription} connection ${quoteLiteral(this.#connection)} publication ${name} with (slot_name = ${name})`
    await tx.query(create).catch(async (error: unknown) => {
      await this.#source.query(`drop publication ${name}`)
      throw error
    })
    await tx.commit()
  }

  async #noteCollation(target: Pick<Client, 'query'>): Promise<void> {
    const query =
      "select coalesce(to_jsonb(d) ->> 'daticulocale', datcollate) as name from pg_database d where datname = current_database()"
    const [[theirs]] = await this.#source.query(query)
    const ours: string = (await target.query(query)).rows[0].name
    const language = (locale: string): string => locale.replace(/\..*/, '').replace('_', '-').replace('POSIX', 'C')
    if (language(theirs!) !== language(ours))
      this.#print(
        `note: the source sorts text as ${theirs}, and the target as ${ours}. CREATE DATABASE … LOCALE '${theirs}' matches the source.`,
      )
  }

  #report(obstacles: readonly Obstacle[], { skipUnsupported }: StartOptions): void {
    const blocking = obstacles.filter(({ skippable }) => !(skippable && skipUnsupported))
    for (const obstacle of obstacles) {
      const { object, cause, remedy } = obstacle
      this.#print(blocking.includes(obstacle) ? `${object}: ${cause}\n  ${remedy}` : `skipping ${object}: ${cause}`)
    }
    if (blocking.length === 0) return
    throw new DbError(
      'object_not_in_prerequisite_state',
      `the import has ${blocking.length} obstacle${blocking.length === 1 ? '' : 's'}, and changed nothing`,
      {
        hint: blocking.some(({ skippable }) => skippable)
          ? '--skip-unsupported leaves out the objects that are not supported.'
          : undefined,
      },
    )
  }

  /** Returns the published tables. Throws if the source's tables have changed and the target's have not followed. */
  async checkSchema(name: string): Promise<TableInfo[]> {
    const [comment] = await this.#source.query(
      `select obj_description(oid, 'pg_publication') from pg_publication where pubname = '${name}'`,
    )
    if (comment === undefined)
      throw new DbError('undefined_object', `the source lacks publication ${name}, which the target's import follows`, {
        hint: 'Name the source that the import began with, or end that import with --abandon.',
      })
    const recorded: Record<string, string> = JSON.parse(comment[0] ?? '{}')
    const rows = await this.#source.query(
      `select prrelid::regclass from pg_publication_rel r join pg_publication p on p.oid = prpubid where pubname = '${name}'`,
    )
    const published = new Set(rows.flat())
    const ours = new Map((await targetTables(this.#target)).map((table) => [table.name, table.signature]))
    const tables = tablesOf(await this.#source.query(tablesQuery))
    for (const table of tables) {
      if (recorded[table.name] === digestOf(table) || !table.isLogged) continue
      if (ours.get(table.name) !== table.signature)
        throw new DbError(
          'object_not_in_prerequisite_state',
          `table ${table.name} was created or changed on the source during the import`,
          {
            detail: `Source: ${table.signature}\nTarget: ${ours.get(table.name) ?? 'no such table'}`,
            hint: 'Make the same change on the target, and run the command again.',
          },
        )
      if (published.has(table.name) || table.name in recorded) continue
      this.#report(tableObstacles(table), {})
      await this.#source.query(`alter publication ${name} add table only ${table.name}`)
      published.add(table.name)
    }
    if ((await this.#status()).tables !== published.size)
      await this.#target.query(`alter subscription ${subscription} refresh publication`)
    return tables.filter((table) => published.has(table.name))
  }

  /** Lifts the hold that an interrupted verification may have left. */
  async release(): Promise<void> {
    if ((await this.#status()).apply_until !== null) await this.#applyUntil(undefined)
  }

  /** Waits until the tables are copied and all that the source has committed by now is applied. */
  async catchUp(): Promise<AnyRow> {
    await this.#waitFor('0/0')
    return this.#waitFor(await this.#sourcePosition())
  }

  /** Compares every row at one instant, which the source may be writing past. Returns whether all are equal. */
  async verify(tables: readonly TableInfo[]): Promise<boolean> {
    await using tx = await this.#target.begin({ isolation: 'repeatable read', readOnly: true })
    try {
      await this.#applyUntil('0/0')
      const position = await beginSnapshot(this.#source, randomBytes(8).toString('hex'))
      await this.#applyUntil(position)
      await this.#waitFor(position)
      await tx.script(
        `${canonicalSettings.replaceAll('set ', 'set local ')}; select from only ${tables[0]?.name ?? 'pg_class'} limit 1`,
      )
    } finally {
      await this.#applyUntil(undefined)
    }
    let isEqual = true
    for (const { name, columns } of tables) {
      const copy = `copy (select ${columns} from only ${name}) to stdout`
      const result = await compareRows(
        this.#sourceRows(copy),
        linesOf(() => tx.copyOut(copy)),
      )
      isEqual &&= result.isEqual
      if (result.isEqual) this.#print(`${name}: ${result.sourceRows} rows are equal`)
      else this.#print(`${name} DIFFERS: ${result.sourceRows} rows on the source, ${result.targetRows} on the target`)
      for (const row of result.onlyInSource) this.#print(`  only on the source: ${row.slice(0, 300)}`)
      for (const row of result.onlyInTarget) this.#print(`  only on the target: ${row.slice(0, 300)}`)
    }
    await this.#source.query('commit')
    return isEqual
  }

  #sourceRows(copy: string): RowReader {
    return async (visit) => {
      await this.#source.startCopy(copy)
      while (await this.#source.readCopy((buffer, start, end) => visit(buffer.subarray(start, end - 1))));
    }
  }

  /** Throws, and changes nothing, if the source is still being written. */
  async cutOver(name: string): Promise<void> {
    const before = await this.catchUp()
    await sleep(quietMs)
    const [[writers]] = await this.#source.query(`select string_agg(distinct pid::text, ', ') from pg_locks
      where mode = 'RowExclusiveLock' and relation >= 16384 and database = (select oid from pg_database where datname = current_database())`)
    const changes = (await this.catchUp()).changes - before.changes
    if (changes > 0 || writers !== null)
      throw new DbError('object_in_use', 'the source is still being written', {
        detail: changes > 0 ? `${changes} rows changed just now.` : `Processes ${writers} have uncommitted writes.`,
        hint: 'Stop the application, and run the command again.',
      })
    await this.#copySequences()
    await this.#refreshViews()
    await this.#target.query(`drop subscription ${subscription}`)
    await this.#source.query(`drop publication ${name}`)
  }

  async #relations(kind: string, condition = 'true'): Promise<string[]> {
    const rows =
      await this.#source.query(`select c.oid::regclass from pg_class c join pg_namespace n on n.oid = c.relnamespace
      where c.relkind = '${kind}' and ${condition} and ${isUsers} order by c.oid`)
    const present = await this.#target
      .sql`select name from unnest(${rows.flat()}::text[]) name where to_regclass(name) is not null`
    return present.map(({ name }) => name)
  }

  async #copySequences(): Promise<void> {
    const sequences = await this.#relations('S')
    for (const sequence of sequences) {
      const [[value, isCalled]] = await this.#source.query(`select last_value, is_called from ${sequence}`)
      await this.#target.query(`select setval(${quoteLiteral(sequence)}, '${value}', '${isCalled}')`)
    }
    this.#print(`set ${sequences.length} sequences`)
  }

  /** A view that reads an unpopulated one waits for the next round. */
  async #refreshViews(): Promise<void> {
    for (let views = await this.#relations('m', 'c.relispopulated'); views.length > 0; ) {
      const later: string[] = []
      for (const view of views)
        await this.#target.query(`refresh materialized view ${view}`).then(
          () => this.#print(`refreshed ${view}`),
          (error: DbError) => {
            if (error.code !== 'object_not_in_prerequisite_state' || later.push(view) === views.length) throw error
          },
        )
      views = later
    }
  }

  async #sourcePosition(): Promise<Lsn> {
    // A commit with synchronous_commit = off may not be flushed yet. This commit flushes it.
    await this.#source.query("set synchronous_commit = local; select pg_logical_emit_message(true, 'lattice', '')")
    return (await this.#source.query('select pg_current_wal_flush_lsn()'))[0][0]!
  }

  async #applyUntil(position: Lsn | undefined): Promise<void> {
    await this.#target.query(
      `alter subscription ${subscription} set (apply_until = ${position === undefined ? 'none' : `'${position}'`})`,
    )
  }

  async #status(): Promise<AnyRow> {
    const [status] = await this.#target.sql`select s.*, applied_lsn::text as position, j.phase, j.rows_done
      from lattice_subscriptions s left join lattice_jobs j on j.id = s.job_id where s.name = ${subscription}`
    if (status === undefined) throw new DbError('undefined_object', 'the import was abandoned or cut over')
    return status
  }

  async #waitFor(position: Lsn): Promise<AnyRow> {
    let [reported, healthy] = [Date.now(), Date.now()]
    for (; ; await sleep(pollMs)) {
      const status = await this.#status().catch((cause: DbError) => {
        // The target may be failing over.
        if (!isTransient(cause.sqlstate) || Date.now() - healthy > outageMs) throw cause
      })
      if (status === undefined) continue
      const { state, error, hint, sqlstate, tables, tables_copied: copied } = status
      const lag = Number(parseLsn(position) - parseLsn(status.position ?? '0/0'))
      if (state === 'disabled')
        throw new DbError('object_not_in_prerequisite_state', 'the import is paused', {
          hint: `Run ALTER SUBSCRIPTION ${subscription} ENABLE.`,
        })
      if (state !== 'copying' && lag <= 0) return status
      if (error === null) healthy = Date.now()
      else if (Date.now() - healthy > (isTransient(sqlstate) ? outageMs : 2 * reportMs))
        throw new DbError('object_not_in_prerequisite_state', `the import is waiting: ${error}`, {
          hint: hint ?? undefined,
        })
      if (Date.now() - reported < reportMs) continue
      reported = Date.now()
      const progress =
        state === 'copying'
          ? `${copied} of ${tables} tables, ${status.rows_done ?? 0} rows, ${status.phase}`
          : `${formatBytes(lag)} of WAL to apply`
      this.#print(error === null ? progress : `retrying: ${error}`)
    }
  }
}

async function targetTables(target: Pick<Client, 'script'>): Promise<TableInfo[]> {
  const numbered = `select * from (${tablesQuery}) t (a, b, c, d, e)`
  const results = await target.script(`set search_path = pg_catalog; ${numbered}; reset search_path`)
  return tablesOf(results[1].rows.map((row): TextRow => Object.values(row)))
}
