/**
 * `lattice import postgres://…`. An import's whole state is a subscription on the target and a publication on the source, so any
 * step can be interrupted and run again.
 */
import { type Client, DbError } from '../../client/index.ts'
import { nodeIo } from '../../io/node/index.ts'
import { dropSlotHint } from '../../operations/import/subscriptions/publisher-queries.ts'
import type { PublisherConnection } from '../../sql/ports/publisher.ts'
import { connectPublisher } from '../../wire/pg-client/publisher-client.ts'
import { openTarget } from '../open-target.ts'
import { CutOver } from './cut-over.ts'
import { dropGuardAndPublication } from './guard-trigger.ts'
import { readManifest } from './import-manifest.ts'
import { type StartOptions, startImport } from './import-start.ts'
import { ImportStopped, ImportSubscription, importName, subscription } from './import-subscription.ts'
import { resolveSource } from './libpq-files.ts'
import { postponedStatements, tryStatements } from './schema-copy.ts'
import { onTarget, type Servers } from './servers.ts'
import { type RunningImport, trackTables } from './table-tracking.ts'
import { Verification } from './verification.ts'

export interface DatabaseImportOptions extends StartOptions {
  readonly url: string
  readonly verify?: boolean
  readonly cutOver?: boolean
  readonly abandon?: boolean
  readonly recopy?: readonly string[]
  readonly allowDifferences?: boolean
}

type Print = (line: string) => void

/** Returns the exit status. */
export async function runDatabaseImport(url: string, options: DatabaseImportOptions, print: Print): Promise<number> {
  const connection = resolveSource(url)
  await using target = await openTarget(options.url, 'lattice import', 2)
  const [{ superuser }] = await target.sql`select current_setting('is_superuser')::bool as superuser`
  if (!superuser)
    throw new DbError('insufficient_privilege', 'only a superuser can import a database', {
      hint: 'Name one in --url.',
    })
  const io = nodeIo({ logLevel: 'silent' })
  let source: PublisherConnection | undefined
  const connect = async (): Promise<Servers> => {
    source = await connectPublisher(io, connection).catch((error: DbError) => {
      throw new DbError(error.code, `could not connect to the source: ${error.message}`, {
        hint: error.hint ?? 'The role needs LOGIN and REPLICATION.',
      })
    })
    return { connection, source, target, print }
  }
  try {
    if (options.abandon) return await abandon(target, connect, print)
    return await advance(await connect(), options)
  } finally {
    source?.close()
    await io.stop()
  }
}

async function advance(servers: Servers, options: DatabaseImportOptions): Promise<number> {
  const { print } = servers
  const { verify = false, allowDifferences = false } = options
  let name = await importName(servers.target)
  if (name === undefined && (verify || options.cutOver || options.recopy))
    throw new DbError('undefined_object', 'no import is running into this database', {
      hint: 'Run the command without options first.',
    })
  if (name === undefined) name = await startImport(servers, options)
  else if (options.dryRun) print('an import is already running')
  if (options.dryRun) return 0
  const running = { ...servers, name, manifest: await readManifest(servers, name) }
  const verification = new Verification(running, allowDifferences)
  const { followed, changes } = await synchronize(running, verification, options)
  print(`${followed.size} tables are copied and up to date, with ${changes} changes since`)
  const cutOver = options.cutOver ? new CutOver(running, verification, changes) : undefined
  if (verify && !(await verification.compareRows(followed))) return 1
  await cutOver?.requireQuiet()
  await cutOver?.prepare(verify)
  if ((verify || cutOver) && !(await verification.compareCatalogs())) return 1
  if (cutOver !== undefined) {
    // A table that was rebuilt during the comparison has the same entries in the catalog.
    const last = await trackTables(running)
    if (last.isChanged || last.followed.length !== followed.size)
      throw new DbError('object_in_use', "the source's tables changed during the cut-over", {
        hint: 'Run the command again.',
      })
    await cutOver.finish()
    if (!verify) verification.caveats.add('the rows of all tables: not compared without --verify')
  }
  const { caveats } = verification
  if (caveats.size > 0) print(['Not known to be equal:', ...caveats].join('\n').replaceAll('\n', '\n  '))
  if (cutOver === undefined)
    print(
      'Changes keep flowing. Compare with --verify, and finish with --cut-over, which sets the sequences, or --abandon.',
    )
  else
    print(
      `The import ${caveats.size === 0 ? 'is complete' : 'has ended, with the exceptions above'}. Point the application at LatticeDB.`,
    )
  return 0
}

/** Catches up with the source's tables and commits. Returns the source's OIDs of the replicated tables. */
async function synchronize(
  running: RunningImport,
  { caveats }: Verification,
  { recopy, allowDifferences }: DatabaseImportOptions,
): Promise<{ followed: Set<number>; changes: number }> {
  const control = new ImportSubscription(running)
  await control.resume()
  let tracking = await trackTables(running, recopy)
  if (recopy !== undefined && !tracking.isChanged) throw tracking.problems[0]
  for (;;) {
    // The changes before a schema change must be applied before the user repeats it on the target.
    const changes = await control.catchUp().catch((error: unknown) => {
      if (error instanceof ImportStopped) return error
      throw error
    })
    tracking = await trackTables(running)
    const { followed, problems, isChanged } = tracking
    if (isChanged) continue
    if (problems.length > 0 && !allowDifferences) {
      for (const { message, hint } of problems.slice(1)) running.print(`${message}\n  ${hint}`)
      throw problems[0]
    }
    if (changes instanceof ImportStopped) throw changes
    for (const { message } of problems) caveats.add(message)
    return { followed: new Set(followed.map(({ oid }) => oid)), changes }
  }
}

/** Ends the import even if the source is unreachable. The imported tables stay. */
async function abandon(target: Client, connect: () => Promise<Servers>, print: Print): Promise<number> {
  const name = await importName(target)
  if (name === undefined) throw new DbError('undefined_object', 'no import is running into this database')
  try {
    const servers = await connect()
    const { source } = servers
    const manifest = await readManifest(servers, name).catch(() => undefined)
    await target.query(`drop subscription ${subscription}`)
    await source.query(dropGuardAndPublication(name))
    if (manifest?.isDataOnly === false) {
      const failed = await onTarget(servers, async (_, tx) =>
        tryStatements(tx, await postponedStatements(source, 'restore')),
      )
      for (const { object, cause } of failed) print(`${object}: not copied: ${cause}`)
    }
    print('The import has ended, and its slot and publication are removed. The imported tables remain.')
    return 0
  } catch (error) {
    if (!(error instanceof DbError) || (await importName(target)) === undefined) throw error
    await target.script(
      `alter subscription ${subscription} disable; alter subscription ${subscription} set (slot_name = none)`,
    )
    await target.query(`drop subscription ${subscription}`)
    print(
      `${error.message}\nThe import has ended. Still to do: ${dropSlotHint(name)}, and DROP PUBLICATION ${name}; DROP SCHEMA IF EXISTS ${name} CASCADE.`,
    )
    return 1
  }
}
