/** Keeps an import's publication and subscription in step with the source's tables, which it knows by OID. */
import { DbError } from '../../base/index.ts'
import { quoteIdentifier, quoteLiteral } from '../../sql/functions/string/quote.ts'
import { publish } from './guard-trigger.ts'
import { commentOn, type Manifest, publishedOids } from './import-manifest.ts'
import { ImportSubscription, subscription } from './import-subscription.ts'
import { onTarget, type Servers } from './servers.ts'
import { digestOf, listTables, publishesGenerated, type TableInfo, tableObstacle } from './source-inventory.ts'

export interface RunningImport extends Servers {
  /** Of the publication and the slot. */
  readonly name: string
  readonly manifest: Manifest
}

export interface Tracking {
  readonly followed: TableInfo[]
  /** For each table that needs the user's action. */
  readonly problems: DbError[]
  /** Whether the subscription has other tables to copy than before. */
  readonly isChanged: boolean
}

const unquoted = (signature = ''): string => signature.replaceAll('"', '')

/** @param recopy the names of tables whose rows on the target are to be replaced */
export async function trackTables(running: RunningImport, recopy: readonly string[] = []): Promise<Tracking> {
  const { source, target, name, manifest } = running
  const published = await publishedOids(source, name)
  const sendsGenerated = await publishesGenerated(source)
  const theirs = await listTables(source)
  const ours = new Map((await onTarget(running, listTables)).map((table) => [table.name, table]))
  const replaced = new Set<number>()
  for (const table of recopy) {
    const [{ oid }] = await target.sql`select to_regclass(${table})::oid::int8 as oid`
    if (!theirs.some((one) => ours.get(one.name)?.oid === Number(oid)))
      throw new DbError('undefined_table', `--recopy names ${table}, which is not a table with rows on both sides`, {
        hint: 'Write its schema too. For a partitioned table, name its partitions.',
      })
    replaced.add(Number(oid))
  }
  const subscribed = await target.sql`select srrelid::int8 as oid from pg_subscription_rel
    join pg_subscription s on s.oid = srsubid where subname = ${subscription}`
  const filled = new Set(subscribed.map(({ oid }) => Number(oid)))
  const [followed, fresh, problems]: [TableInfo[], TableInfo[], DbError[]] = [[], [], []]
  const tables: Manifest['tables'] = {}
  let canRefresh = true
  for (const table of theirs) {
    const [known, copy] = [manifest.tables[table.oid], ours.get(table.name)]
    const isReplaced = replaced.has(copy?.oid ?? 0)
    if (known !== undefined && known.target === undefined && !isReplaced) continue
    const problem = (message: string, hint: string, detail?: string): void => {
      problems.push(new DbError('object_not_in_prerequisite_state', `table ${table.name} ${message}`, { hint, detail }))
      canRefresh &&= !published.has(table.oid)
    }
    const obstacle = tableObstacle(table, sendsGenerated)
    const digest = digestOf(table.signature)
    const isLinked = published.has(table.oid) && known?.target === copy?.oid
    if (obstacle !== undefined) {
      if (published.delete(table.oid))
        await source.query(`alter publication ${name} drop table only ${table.sqlName}`).catch((error: DbError) => {
          // The target may have been first (source-guard.ts).
          if (error.code !== 'undefined_object') throw error
        })
      problem(`is not replicated: ${obstacle.cause}`, `${obstacle.remedy} Then run the command again.`)
    } else if (
      copy === undefined ||
      (known?.digest !== digest && unquoted(copy.signature) !== unquoted(table.signature))
    )
      problem(
        'was created or changed on the source during the import',
        'Make the same change on the target, and run the command again.',
        `Source: ${table.signature}\nTarget: ${copy?.signature ?? 'no such table'}`,
      )
    else if (!isLinked && !isReplaced && (await target.query(`select from only ${table.name} limit 1`)).rowCount > 0)
      problem(
        'was replaced on the source or has not been replicated, so its rows on the target are stale',
        `Run the command with --recopy ${table.name}, which deletes those rows and copies the table again.`,
      )
    else {
      followed.push(table)
      if (!isLinked || isReplaced || !filled.has(copy.oid)) fresh.push(table)
      tables[table.oid] = { digest, target: copy.oid }
    }
  }
  const isChanged = canRefresh && (fresh.length > 0 || filled.size !== followed.length)
  if (!isChanged) return { followed: followed.filter((table) => !fresh.includes(table)), problems, isChanged }
  // Until the subscription has the new copies on its list, an interrupted command must leave their tables unlinked.
  for (const { oid } of fresh) delete manifest.tables[oid]
  const additions = fresh
    .filter(({ oid }) => !published.has(oid))
    .map(({ sqlName }) => `alter publication ${name} add table only ${sqlName}`)
  await publish(source, name, [...additions, commentOn(name, manifest)])
  for (const { name: table, owner } of manifest.isDataOnly ? [] : fresh)
    if ((await target.sql`select 1 from pg_roles where rolname = ${owner}`).length > 0)
      await target.query(`alter table ${table} owner to ${quoteIdentifier(owner)}`)
  const again = fresh.filter(({ oid }) => filled.has(tables[oid].target!) || replaced.has(tables[oid].target!))
  await new ImportSubscription(running).alter(
    'refresh publication',
    ...again.map((table) => `set (recopy = ${quoteLiteral(table.name)})`),
    'enable',
  )
  Object.assign(manifest.tables, tables)
  await source.query(commentOn(name, manifest))
  return { followed, problems, isChanged }
}
