/** `lattice import postgres://…`. */
import { hash } from 'node:crypto'
import { type Client, DbError } from '../../client/index.ts'
import { nodeIo } from '../../io/node/index.ts'
import { dropSlotHint } from '../../operations/import/subscriptions/publisher-queries.ts'
import type { PublisherConnection } from '../../sql/ports/publisher.ts'
import { connectPublisher, publisherAddress } from '../../wire/pg-client/publisher-client.ts'
import { openTarget } from '../open-target.ts'
import { DatabaseImport, importName, type StartOptions, subscription } from './database-import.ts'

export interface DatabaseImportOptions extends StartOptions {
  readonly url: string
  readonly verify?: boolean
  readonly cutOver?: boolean
  readonly abandon?: boolean
}

type Print = (line: string) => void

/** Returns the exit status. */
export async function runDatabaseImport(url: string, options: DatabaseImportOptions, print: Print): Promise<number> {
  // The nodes connect too, so they need a password that came from PGPASSWORD.
  const { password } = publisherAddress(url)
  const connection =
    password !== undefined && password === process.env.PGPASSWORD
      ? `${url}${url.includes('?') ? '&' : '?'}password=${encodeURIComponent(password)}`
      : url
  await using target = await openTarget(options.url, 'lattice import', 2)
  const [{ superuser }] = await target.sql`select current_setting('is_superuser')::bool as superuser`
  if (!superuser)
    throw new DbError('insufficient_privilege', 'only a superuser can import a database', {
      hint: 'Name one in --url.',
    })
  const io = nodeIo({ logLevel: 'silent' })
  let source: PublisherConnection | undefined
  const connect = async (): Promise<PublisherConnection> => {
    source = await connectPublisher(io, connection).catch((error: DbError) => {
      throw new DbError(error.code, `could not connect to the source: ${error.message}`, {
        hint: error.hint ?? 'The role needs LOGIN and REPLICATION.',
      })
    })
    return source
  }
  try {
    if (options.abandon) return await abandon(target, connect, print)
    const publisher = await connect()
    return await advance(
      new DatabaseImport(connection, publisher, target, print),
      await nameOf(publisher, target, options),
      options,
      print,
    )
  } finally {
    source?.close()
    await io.stop()
  }
}

/** A new name is the same for each attempt, and differs between targets. */
async function nameOf(
  source: PublisherConnection,
  target: Client,
  { url }: DatabaseImportOptions,
): Promise<{ name: string; exists: boolean }> {
  const name = await importName(target)
  if (name !== undefined) return { name, exists: true }
  const [[database]] = await source.query('select current_database()')
  return {
    name: `${subscription}_${hash('sha1', `${database} ${url.replace(/\/\/.*@/, '')}`).slice(0, 8)}`,
    exists: false,
  }
}

async function advance(
  steps: DatabaseImport,
  { name, exists }: { name: string; exists: boolean },
  options: DatabaseImportOptions,
  print: Print,
): Promise<number> {
  if (!exists && (options.verify || options.cutOver))
    throw new DbError('undefined_object', 'no import is running into this database', {
      hint: 'Run the command without options first.',
    })
  if (!exists) await steps.start(name, options)
  else if (options.dryRun) print('an import is already running')
  if (options.dryRun) return 0
  await steps.release()
  await steps.checkSchema(name)
  const { changes } = await steps.catchUp()
  const tables = await steps.checkSchema(name)
  print(`${tables.length} tables are copied and up to date, with ${changes} changes since`)
  if (options.verify && !(await steps.verify(tables))) return 1
  if (options.cutOver) await steps.cutOver(name)
  print(
    options.cutOver
      ? 'The import is complete. Point the application at LatticeDB.'
      : 'Changes keep flowing. Compare with --verify, and finish with --cut-over or --abandon.',
  )
  return 0
}

/** Ends the import even if the source is unreachable. The imported tables stay. */
async function abandon(target: Client, connect: () => Promise<PublisherConnection>, print: Print): Promise<number> {
  const name = await importName(target)
  if (name === undefined) throw new DbError('undefined_object', 'no import is running into this database')
  try {
    const source = await connect()
    await target.query(`drop subscription ${subscription}`)
    await source.query(`drop publication if exists ${name}`)
    print('The import has ended, and its slot and publication are removed. The imported tables remain.')
    return 0
  } catch (error) {
    if (!(error instanceof DbError) || (await importName(target)) === undefined) throw error
    await target.script(
      `alter subscription ${subscription} disable; alter subscription ${subscription} set (slot_name = none)`,
    )
    await target.query(`drop subscription ${subscription}`)
    print(`${error.message}\nThe import has ended. Still to do: ${dropSlotHint(name)}, and DROP PUBLICATION ${name}.`)
    return 1
  }
}
