/** CREATE, ALTER and DROP SUBSCRIPTION. Only superusers run them. */

import type {
  AlterOwnerStmt,
  AlterSubscriptionStmt,
  CreateSubscriptionStmt,
  DropSubscriptionStmt,
  Node,
} from '@pgsql/types'
import { DbError } from '../../../base/index.ts'
import { roleOf } from '../../../sql/ddl/access/roles.ts'
import { type Command, type CommandTable, type DdlContext, refuseInBlock } from '../../../sql/ddl/context.ts'
import { optionText } from '../../../sql/ddl/publication/publications.ts'
import { awaited } from '../../../sql/execute/awaited.ts'
import type { PublisherConnection } from '../../../sql/ports/publisher.ts'
import type { OwnedTransaction, Transaction } from '../../../transaction/index.ts'
import { localColumns, localTable } from './change-writer.ts'
import {
  createSlot,
  dropSlot,
  dropSlotHint,
  publishedTables,
  requireLogical,
  slotPosition,
} from './publisher-queries.ts'
import { importObject } from './source-guard.ts'
import {
  deleteSubscription,
  lockNames,
  lockRecord,
  lockTables,
  putRecord,
  putTables,
  readSubscriptions,
  type SubscriptionRecord,
  type TableStates,
} from './subscription-records.ts'
import { SubscriptionService } from './subscription-service.ts'

function entry<Statement>(
  tag: string,
  run: (session: DdlContext, node: Statement) => Promise<void>,
): CommandTable[string] {
  return {
    transactional: 'inside',
    // They change no descriptor, so they need none of the locks and retries of DDL.
    writes: false,
    *run(session, node): Command {
      session.requireWritable(tag, undefined)
      if (!session.rights.superuser) throw new DbError('insufficient_privilege', `must be superuser to run ${tag}`)
      session.repetition.forbid()
      yield* awaited(session, run(session, node))
      return { tag }
    },
  }
}

export const subscriptionCommands: CommandTable = {
  CreateSubscriptionStmt: entry('CREATE SUBSCRIPTION', create),
  AlterSubscriptionStmt: entry('ALTER SUBSCRIPTION', alter),
  'AlterOwnerStmt OBJECT_SUBSCRIPTION': entry('ALTER SUBSCRIPTION', setOwner),
  DropSubscriptionStmt: entry('DROP SUBSCRIPTION', drop),
}

/** PostgreSQL's options that are accepted only with the value that describes LatticeDB. */
const fixedOptions = ['binary', 'streaming', 'two_phase']

class Options {
  readonly #values = new Map<string, string>()

  constructor(nodes: readonly Node[] = [], allowed: readonly string[]) {
    for (const element of nodes.flatMap((node) => ('DefElem' in node ? node.DefElem : []))) {
      const name = element.defname!
      if (this.#values.has(name)) throw new DbError('syntax_error', 'conflicting or redundant options')
      this.#values.set(
        name,
        element.arg && 'Boolean' in element.arg
          ? String(element.arg.Boolean.boolval === true)
          : (optionText(element) ?? 'true'),
      )
      if (allowed.includes(name)) continue
      if (!fixedOptions.includes(name) && name !== 'synchronous_commit')
        throw new DbError('syntax_error', `unrecognized subscription parameter: "${name}"`)
      if (name === 'synchronous_commit' ? this.text(name) !== 'on' : this.flag(name, false))
        throw new DbError('feature_not_supported', `subscription parameter "${name}" is not supported`, {
          hint: 'Remove it.',
        })
    }
  }

  has(name: string): boolean {
    return this.#values.has(name)
  }

  text(name: string): string | undefined {
    const value = this.#values.get(name)
    return value?.toLowerCase() === 'none' ? undefined : value
  }

  flag(name: string, fallback: boolean): boolean {
    const value = this.#values.get(name) ?? String(fallback)
    if (!/^(true|on|1|false|off|0)$/i.test(value)) throw new DbError('syntax_error', `${name} requires a Boolean value`)
    return /^(true|on|1)$/i.test(value)
  }
}

const namesOf = (nodes: readonly Node[] = []): string[] =>
  nodes.flatMap((node) => ('String' in node ? node.String.sval! : []))

function checked(record: SubscriptionRecord): SubscriptionRecord {
  const { slot, enabled, applyUntil, publications, plugin } = record
  if (slot !== undefined && !/^[a-z0-9_]{1,63}$/.test(slot))
    throw new DbError('invalid_name', `invalid replication slot name "${slot}"`, {
      hint: 'Give slot_name up to 63 lower case letters, digits and underscores.',
    })
  if (slot === undefined && enabled)
    throw new DbError('object_not_in_prerequisite_state', 'an enabled subscription needs a slot name', {
      hint: 'Disable it first.',
    })
  if (applyUntil !== undefined && !/^[\da-f]{1,8}\/[\da-f]{1,8}$/i.test(applyUntil))
    throw new DbError('invalid_parameter_value', 'apply_until must be an LSN, such as 16/B374D848, or NONE')
  if (publications.length === 0)
    throw new DbError('invalid_object_definition', 'cannot drop all the publications from a subscription')
  // The plugin knows no row filters or column lists.
  if (plugin !== undefined && !publications.every((name) => new RegExp(importObject).test(name)))
    throw new DbError('feature_not_supported', `plugin ${plugin} is only for the publications of lattice import`, {
      hint: 'Remove the parameter.',
    })
  return record
}

function pluginOf(options: Options): SubscriptionRecord['plugin'] {
  const plugin = options.text('plugin') ?? 'pgoutput'
  if (plugin === 'pgoutput') return undefined
  if (plugin !== 'test_decoding')
    throw new DbError('invalid_parameter_value', 'plugin must be pgoutput or test_decoding')
  return plugin
}

/** Returns the OIDs of the local tables that the publications fill. Throws if a table or column is missing here. */
async function subscribedTables(
  session: DdlContext,
  publisher: PublisherConnection,
  publications: readonly string[],
): Promise<number[]> {
  return (await publishedTables(publisher, publications)).map((published) => {
    const table = localTable(session.catalog, published)
    localColumns(table, published)
    const mode = table.options?.find((option) => /^replication=(quorum|local)/.test(option))
    if (mode === undefined) return table.oid
    throw new DbError(
      'feature_not_supported',
      `table "${table.name}" has ${mode}, so it cannot apply each commit exactly once`,
    )
  })
}

const statesOf = (tables: readonly number[], copies: boolean, known: TableStates = {}): TableStates =>
  Object.fromEntries(tables.map((oid) => [oid, oid in known ? known[oid] : copies ? null : '0/0']))

/** The subscriptions that an open transaction has created. */
const created = new WeakMap<Transaction, SubscriptionRecord[]>()

/** In a transaction block it locks the record, and so sees the block's own changes. */
async function find(session: DdlContext, name: string): Promise<SubscriptionRecord | undefined> {
  const tx = session.block.open()
  const all = [...(created.get(tx) ?? []), ...(await readSubscriptions(session.database.store))]
  const found = all.find((one) => one.name === name && one.database === session.databaseOid)
  requireOpen(session, tx)
  return found !== undefined && session.block.outlastsCommand ? lockRecord(tx, found.oid) : found
}

const notFound = (name: string): DbError => new DbError('undefined_object', `subscription "${name}" does not exist`)

async function create(session: DdlContext, node: CreateSubscriptionStmt): Promise<void> {
  const { subname: name = '', conninfo: connection = '' } = node
  const options = new Options(node.options, [
    'connect',
    'enabled',
    'create_slot',
    'slot_name',
    'copy_data',
    'disable_on_error',
    'plugin',
  ])
  const connects = options.flag('connect', true)
  const [enabled, createsSlot, copies] = ['enabled', 'create_slot', 'copy_data'].map((option) => {
    if (connects || !options.flag(option, false)) return options.flag(option, connects)
    throw new DbError('syntax_error', `connect = false and ${option} = true are mutually exclusive options`)
  })
  const slot = options.has('slot_name') ? options.text('slot_name') : name
  const { databaseOid: database, role: owner } = session
  const publications = namesOf(node.publication)
  let record = checked({
    oid: session.newOid(),
    name,
    database,
    owner,
    connection,
    publications,
    slot,
    createsSlot: createsSlot && slot !== undefined,
    plugin: pluginOf(options),
    enabled,
    disablesOnError: options.flag('disable_on_error', false) || undefined,
    version: 1,
    changes: 0,
  })
  // Without a copy, the slot's creation is the point from which changes apply. Otherwise the job creates it.
  const createsNow = record.createsSlot && !copies
  if (createsNow) refuseInBlock(session, 'CREATE SUBSCRIPTION ... WITH (copy_data = false)')
  const tx = session.block.open()
  await lockNames(tx)
  if ((await find(session, name)) !== undefined)
    throw new DbError('duplicate_object', `subscription "${name}" already exists`)
  const inspect = async (publisher: PublisherConnection): Promise<number[]> => {
    await requireLogical(publisher)
    const tables = await subscribedTables(session, publisher, publications)
    if (record.createsSlot && (await slotPosition(publisher, slot!)) !== undefined)
      throw new DbError('duplicate_object', `replication slot "${slot}" already exists on the publisher`, {
        hint: `Choose another slot_name. If the slot is abandoned, ${dropSlotHint(slot!)}.`,
      })
    if (createsNow)
      record = { ...record, createsSlot: false, position: await createSlot(publisher, slot!, record.plugin) }
    return tables
  }
  const tables = connects ? await session.service(SubscriptionService).withPublisher(connection, inspect) : []
  requireOpen(session, tx)
  putRecord(tx, record)
  created.set(tx, [record, ...(created.get(tx) ?? [])])
  putTables(tx, record.oid, statesOf(tables, copies))
  session.database.jobs.create(tx, {
    id: record.oid,
    kind: 'subscription',
    description: name,
    database,
    owner,
    payload: {},
  })
}

/** The statement may have been cancelled while it waited for the publisher. */
function requireOpen(session: DdlContext, tx: OwnedTransaction | undefined): void {
  if (session.block.tx !== tx || tx!.ended || session.cancelled !== undefined)
    throw new DbError('query_canceled', 'canceling statement')
}

async function alter(session: DdlContext, node: AlterSubscriptionStmt): Promise<void> {
  const name = node.subname!
  const tx = session.block.open()
  const found = await find(session, name)
  if (found === undefined) throw notFound(name)
  const { change, copies, recopied } = changeOf(found, node)
  const { connection, publications } = checked({ ...found, ...change })
  const service = session.service(SubscriptionService)
  const tables =
    copies === undefined
      ? undefined
      : await service.withPublisher(connection, (p) => subscribedTables(session, p, publications))
  requireOpen(session, tx)
  const stored = await lockRecord(tx, found.oid)
  if (stored === undefined) throw notFound(name)
  putRecord(tx, checked({ ...stored, ...change, version: stored.version + 1, error: undefined }))
  if (tables !== undefined) putTables(tx, found.oid, statesOf(tables, copies!, await lockTables(tx, found.oid)))
  if (recopied !== undefined) await recopy(session, tx, found.oid, recopied)
}

async function recopy(session: DdlContext, tx: Transaction, oid: number, name: string): Promise<void> {
  const table = session.types.names.lookup('regclass', name)
  const [record, tables] = [(await lockRecord(tx, oid))!, await lockTables(tx, oid)]
  if (!(table in tables))
    throw new DbError('undefined_table', `table ${name} is not part of subscription "${record.name}"`, {
      hint: 'Publish it, and run ALTER SUBSCRIPTION … REFRESH PUBLICATION.',
    })
  putRecord(tx, { ...record, recopy: [...(record.recopy ?? []), table] })
  putTables(tx, oid, { ...tables, [table]: null })
}

/** `copies` is defined if the list of tables is to be refreshed. */
function changeOf(
  record: SubscriptionRecord,
  node: AlterSubscriptionStmt,
): { change: Partial<SubscriptionRecord>; copies?: boolean; recopied?: string } {
  const given = namesOf(node.publication)
  const refreshing = (publications: readonly string[]): ReturnType<typeof changeOf> => {
    const options = new Options(node.options, ['refresh', 'copy_data'])
    return {
      change: { publications },
      copies: options.flag('refresh', true) ? options.flag('copy_data', true) : undefined,
    }
  }
  const others = record.publications.filter((name) => !given.includes(name))
  switch (node.kind) {
    case 'ALTER_SUBSCRIPTION_ENABLED':
      return { change: { enabled: new Options(node.options, ['enabled']).flag('enabled', true) } }
    case 'ALTER_SUBSCRIPTION_CONNECTION':
      return { change: { connection: node.conninfo } }
    case 'ALTER_SUBSCRIPTION_REFRESH':
    case 'ALTER_SUBSCRIPTION_DROP_PUBLICATION':
      return refreshing(others)
    case 'ALTER_SUBSCRIPTION_SET_PUBLICATION':
      return refreshing(given)
    case 'ALTER_SUBSCRIPTION_ADD_PUBLICATION':
      return refreshing([...others, ...given])
    case 'ALTER_SUBSCRIPTION_OPTIONS': {
      const options = new Options(node.options, ['slot_name', 'apply_until', 'disable_on_error', 'recopy'])
      const slot = options.has('slot_name') && { slot: options.text('slot_name'), createsSlot: false }
      const hold = options.has('apply_until') && { applyUntil: options.text('apply_until') }
      const stop = options.has('disable_on_error') && { disablesOnError: options.flag('disable_on_error', false) }
      return { change: { ...slot, ...hold, ...stop }, recopied: options.text('recopy') }
    }
    default:
      throw new DbError('feature_not_supported', 'ALTER SUBSCRIPTION … SKIP is not supported', {
        hint: 'Change or delete the conflicting row, and the subscription continues.',
      })
  }
}

async function setOwner(session: DdlContext, node: AlterOwnerStmt): Promise<void> {
  const [name] = namesOf([node.object!])
  const { oid: owner, superuser } = roleOf(session, node.newowner)
  if (!superuser)
    throw new DbError('insufficient_privilege', `permission denied to change owner of subscription "${name}"`, {
      hint: 'The owner of a subscription must be a superuser.',
    })
  const tx = session.block.open()
  const stored = await lockRecord(tx, (await find(session, name))?.oid ?? 0)
  if (stored === undefined) throw notFound(name)
  putRecord(tx, { ...stored, owner, version: stored.version + 1 })
}

async function drop(session: DdlContext, node: DropSubscriptionStmt): Promise<void> {
  const name = node.subname!
  const tx = session.block.open()
  const found = await find(session, name)
  if (found === undefined && node.missing_ok) return session.notice(`subscription "${name}" does not exist, skipping`)
  if (found === undefined) throw notFound(name)
  const { oid, slot, connection } = found
  const service = session.service(SubscriptionService)
  if ((slot !== undefined || found.copy !== undefined) && session.block.outlastsCommand)
    throw new DbError('active_sql_transaction', 'DROP SUBSCRIPTION cannot run inside a transaction block')
  if (slot === undefined && found.copy !== undefined) await service.halt(oid)
  if (slot !== undefined) {
    const dropRemote = async (publisher: PublisherConnection): Promise<void> => {
      // The job must not use or create the slot again.
      await service.halt(oid)
      await dropSlot(publisher, slot)
    }
    await service.withPublisher(connection, dropRemote).catch((error: unknown) => {
      if (!(error instanceof DbError)) throw error
      const release = `ALTER SUBSCRIPTION ${name} DISABLE and ALTER SUBSCRIPTION ${name} SET (slot_name = NONE)`
      throw new DbError(error.code, `could not drop replication slot "${slot}": ${error.message}`, {
        hint: `To drop the subscription anyway, first run ${release}. Later ${dropSlotHint(slot)}.`,
      })
    })
  }
  requireOpen(session, tx)
  await lockRecord(tx, oid)
  deleteSubscription(tx, oid)
}
