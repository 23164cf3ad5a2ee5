/** The last step of a database import: it carries over the state that logical replication leaves out, and ends the replication. */
import { setTimeout as sleep } from 'node:timers/promises'
import { DbError } from '../../base/index.ts'
import { qualified, quotedName, type TableName } from '../../operations/import/subscriptions/publisher-queries.ts'
import { quoteLiteral } from '../../sql/functions/string/quote.ts'
import { dropGuardAndPublication } from './guard-trigger.ts'
import { commentOn } from './import-manifest.ts'
import { ImportSubscription, subscription } from './import-subscription.ts'
import { settingStatements } from './role-copy.ts'
import { postponedStatements, tryStatements } from './schema-copy.ts'
import { serverSettings } from './server-settings.ts'
import { onTarget, type Server } from './servers.ts'
import { isUsers, thisDatabase } from './source-inventory.ts'
import type { RunningImport } from './table-tracking.ts'
import type { Verification } from './verification.ts'

/** The source must commit no change for this long before a cut-over. */
const quietMs = 1_000

const stillWritten = (detail: string): DbError =>
  new DbError('object_in_use', 'the source is still being written', {
    detail,
    hint: 'Stop the application, and run the command again.',
  })

export class CutOver {
  readonly #running: RunningImport
  readonly #verification: Verification
  readonly #changes: number
  readonly #began = Date.now()
  #sequences: TableName[] = []
  #values = ''

  /** @param changes the number applied so far, which must stay the same to the end */
  constructor(running: RunningImport, verification: Verification, changes: number) {
    this.#running = running
    this.#verification = verification
    this.#changes = changes
  }

  /** Throws if the source has been written since the cut-over began. */
  async requireQuiet(): Promise<void> {
    // A writer has a transaction id. A vacuum takes one only to shorten its table.
    const [[writers]] =
      await this.#running.source.query(`select string_agg(distinct coalesce('process ' || l.pid, 'a prepared transaction'), ', ')
      from pg_locks l join pg_class c on c.oid = l.relation
      where l.database = ${thisDatabase} and l.mode in ('RowExclusiveLock', 'AccessExclusiveLock')
        and c.oid >= 16384 and c.relkind in ('r', 'p') and c.relpersistence <> 't'
        and l.virtualtransaction in (select virtualtransaction from pg_locks where locktype = 'transactionid')
        and not exists (select from pg_stat_progress_vacuum v where v.pid = l.pid)`)
    if (writers !== null) throw stillWritten(`There are uncommitted writes of ${writers}.`)
    const changes = (await new ImportSubscription(this.#running).catchUp()) - this.#changes
    if (changes > 0) throw stillWritten(`${changes} rows changed just now.`)
  }

  /** Sets the sequences and refreshes the materialized views. The import can go on afterwards. */
  async prepare(verifies: boolean): Promise<void> {
    const { source, target, print } = this.#running
    this.#sequences = await this.#relations('S')
    const values = await this.#sequenceValues(source)
    for (const [i, value] of values.entries())
      await target.query(`select setval(${quoteLiteral(qualified(this.#sequences[i]))}, ${value})`)
    this.#values = `${await onTarget(this.#running, (server) => this.#sequenceValues(server))}`
    print(`set ${values.length} sequences`)
    const views = await this.#relations('m')
    await this.#refresh(views.map(qualified))
    for (const view of verifies ? views : []) {
      const { isEqual } = await onTarget(this.#running, (_, tx) =>
        this.#verification.compare(tx, `table ${quotedName(view)}`),
      )
      if (!isEqual)
        this.#verification.caveats.add(
          `materialized view ${qualified(view)}: its refreshed rows differ from the source's`,
        )
    }
    await sleep(Math.max(0, this.#began + quietMs - Date.now()))
  }

  async finish(): Promise<void> {
    const { source, target, name, manifest } = this.#running
    await this.requireQuiet()
    if (`${await this.#sequenceValues(source)}` !== this.#values) throw stillWritten('A sequence advanced just now.')
    // This needs the same privilege as the DROP below, and fails before anything is lost.
    await source.query(commentOn(name, manifest))
    await onTarget(this.#running, async (server, tx) => {
      const { caveats } = this.#verification
      const { different, hidden } = await serverSettings(source, server)
      for (const setting of hidden) caveats.add(`setting ${setting}: the role's own value hides the server's`)
      for (const [setting, value] of manifest.isDataOnly ? different : [])
        caveats.add(`setting ${setting}: not copied: the source has ${value}`)
      const statements = manifest.isDataOnly
        ? []
        : [...(await postponedStatements(source, 'restore')), ...(await settingStatements(source, server, different))]
      for (const { object, cause } of await tryStatements(tx, statements))
        caveats.add(`${object}: not copied: ${cause}`)
      await tx.query(`alter subscription ${subscription} disable`)
    })
    await source.query(dropGuardAndPublication(name))
    await target.query(`drop subscription ${subscription}`)
  }

  /** Those that the target has too. The comparison of the catalogs names the others. */
  async #relations(kind: string): Promise<TableName[]> {
    const rows =
      await this.#running.source.query(`select n.nspname, c.relname from pg_class c join pg_namespace n on n.oid = c.relnamespace
      where c.relkind = '${kind}' and c.relispopulated and ${isUsers()} order by c.oid`)
    const names = rows.map(([schema, name]) => ({ schema: schema!, name: name! }))
    const found = await this.#running.target
      .sql`select to_regclass(name) is not null as present from unnest(${names.map(qualified)}::text[]) name`
    return names.filter((_, i) => found[i].present)
  }

  /** Returns arguments for setval. */
  async #sequenceValues(server: Server): Promise<string[]> {
    const values: string[] = []
    for (const sequence of this.#sequences) {
      const [row] = await server.query(`select last_value::text, is_called::text from ${quotedName(sequence)}`)
      values.push(`${row.map((value) => quoteLiteral(value!))}`)
    }
    return values
  }

  /** All are emptied first, so that a view that reads another fails until that one is fresh, and waits for the next round. */
  async #refresh(all: readonly string[]): Promise<void> {
    const { target, print } = this.#running
    for (const view of all) await target.query(`refresh materialized view ${view} with no data`)
    for (let views = all; views.length > 0;) {
      const later: string[] = []
      for (const view of views)
        await target.query(`refresh materialized view ${view}`).then(
          () => print(`refreshed ${view}`),
          (error: DbError) => {
            if (error.code !== 'object_not_in_prerequisite_state' || later.push(view) === views.length) throw error
          },
        )
      views = later
    }
  }
}
