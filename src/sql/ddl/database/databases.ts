/**
 * CREATE, ALTER and DROP DATABASE.
 *
 * Not here: copying a template (copy-database.ts), settings (default-settings.ts), names and owners (rename.ts).
 */

import { DbError, type Step } from '../../../base/index.ts'
import { Backoff, sleep } from '../../../io/index.ts'
import { collationOfLocale } from '../../catalog/collations.ts'
import type { DatabaseDescriptor } from '../../catalog/descriptors.ts'
import { storagesOf } from '../../catalog/descriptors.ts'
import { awaited } from '../../execute/awaited.ts'
import { newDatabase, type UsersRequest, usersTopic } from '../../session/database/database.ts'
import { requireSignal } from '../../session/signals.ts'
import { parseBool } from '../../types/bool.ts'
import { requireMember, requireOwner } from '../access/privileges.ts'
import { requireSameCtype } from '../collations.ts'
import { type Command, type CommandTable, type DdlContext, Outdated, refuseInBlock } from '../context.ts'
import { optionText } from '../storage-parameters.ts'
import { copyDatabase, objectsOf } from './copy-database.ts'

export const databaseCommands: CommandTable = {
  CreatedbStmt: { transactional: 'inside', writes: true, run: create },
  AlterDatabaseStmt: { transactional: 'inside', writes: true, run: alter },
  DropdbStmt: { transactional: 'inside', writes: true, run: drop },
}

const alterable = ['allow_connections', 'connection_limit', 'is_template', 'tablespace']
const localeOptions = ['locale', 'lc_collate', 'lc_ctype', 'icu_locale', 'locale_provider']
/** Letter case follows Unicode, and there is one way to copy. Dumps that name these can be restored all the same. */
const ignored = ['collation_version', 'strategy']
/** How long sessions have to leave, as in PostgreSQL: a client that has closed its pool is quicker than its goodbyes. */
const leaveMs = 5_000

/** Raises invalid_catalog_name. */
export function databaseOf(session: DdlContext, name: string): DatabaseDescriptor {
  const database = session.catalog.databaseNamed(name)
  if (database === undefined) throw new DbError('invalid_catalog_name', `database "${name}" does not exist`)
  return database
}

/** Raises invalid_catalog_name, insufficient_privilege. */
export function ownDatabase(session: DdlContext, name: string): DatabaseDescriptor {
  const database = databaseOf(session, name)
  requireOwner(session, database.owner, `database ${name}`)
  return database
}

/** By name; undefined stands for DEFAULT. */
type Options = ReadonlyMap<string, string | undefined>

function optionsOf(node: any, known: readonly string[]): Options {
  const options = new Map<string, string | undefined>()
  for (const { DefElem: option } of node.options ?? []) {
    if (!known.includes(option.defname)) throw new DbError('syntax_error', `option "${option.defname}" not recognized`)
    if (options.has(option.defname)) throw new DbError('syntax_error', 'conflicting or redundant options')
    options.set(option.defname, option.arg && optionText(option.arg))
  }
  return options
}

function withOptions(before: DatabaseDescriptor, options: Options): DatabaseDescriptor {
  const flag = (name: string, otherwise: boolean): boolean => {
    const value = parseBool(options.get(name) ?? String(otherwise))
    if (value === undefined) throw new DbError('syntax_error', `${name} requires a Boolean value`)
    return value
  }
  const limit = Number(options.get('connection_limit') ?? before.connectionLimit ?? -1)
  if (limit !== (limit | 0)) throw new DbError('syntax_error', 'connection_limit requires an integer value')
  if (limit < -1) throw new DbError('invalid_parameter_value', `invalid connection limit: ${limit}`)
  return {
    ...before,
    isTemplate: flag('is_template', before.isTemplate),
    allowConnections: flag('allow_connections', before.allowConnections),
    connectionLimit: limit < 0 ? undefined : limit,
  }
}

function localeFrom(
  { database }: DdlContext,
  options: Options,
  template: DatabaseDescriptor,
): DatabaseDescriptor['locale'] {
  const isIcu = options.get('locale_provider')?.toLowerCase() === 'icu'
  const name = (isIcu ? options.get('icu_locale') : options.get('lc_collate')) ?? options.get('locale')
  if (!isIcu) requireSameCtype(name ?? template.locale?.name ?? 'C', options.get('lc_ctype'), false)
  if (name === undefined) return template.locale
  const collation = collationOfLocale(name)
  if (collation !== template.locale?.collation && [...database.catalog(template.oid).relations()].length > 0)
    throw new DbError(
      'invalid_parameter_value',
      `new collation (${name}) is incompatible with the collation of the template database`,
      {
        hint: 'Use the same collation as in the template database, or use template0 as template.',
      },
    )
  return collation === undefined ? undefined : { name, provider: isIcu ? 'i' : 'c', collation }
}

function* create(session: DdlContext, node: any): Command {
  refuseInBlock(session, 'CREATE DATABASE')
  const { catalog, rights } = session
  const options = optionsOf(node, ['owner', 'template', 'encoding', ...alterable, ...localeOptions, ...ignored])
  if (!rights.superuser && !rights.role.createDatabase)
    throw new DbError('insufficient_privilege', 'permission denied to create database')
  if (catalog.databaseNamed(node.dbname) !== undefined)
    throw new DbError('duplicate_database', `database "${node.dbname}" already exists`)
  if (!/^(utf[-_]?8|unicode|6)$/i.test(options.get('encoding') ?? 'UTF8'))
    throw new DbError('feature_not_supported', `encoding "${options.get('encoding')}" is not supported for databases`, {
      hint: 'Omit the option: text is stored as UTF8.',
    })
  const template = catalog.databaseNamed(options.get('template') ?? 'template1')
  if (template === undefined)
    throw new DbError('invalid_catalog_name', `template database "${options.get('template')}" does not exist`)
  if (!template.isTemplate) requireOwner(session, template.owner, `database ${template.name}`)
  const owner = catalog.roleNamed(options.get('owner') ?? rights.role.name)
  if (owner === undefined) throw new DbError('undefined_object', `role "${options.get('owner')}" does not exist`)
  requireMember(session, owner.oid)
  const oid = session.newOid()
  const { builtinAcls } = template
  const locale = localeFrom(session, options, template)
  for (const { descriptor: d, ...change } of newDatabase(oid, node.dbname, owner.oid))
    session.catalogWriter.changeIn(
      change.database,
      change.kind,
      change.oid,
      d?.kind === 'database' ? withOptions({ ...d, builtinAcls, locale }, options) : d,
    )
  yield* copyDatabase(session, template.oid, oid)
  return { tag: 'CREATE DATABASE' }
}

function* alter(session: DdlContext, node: any): Command {
  const options = optionsOf(node, alterable)
  const database = withOptions(ownDatabase(session, node.dbname), options)
  if (options.has('allow_connections') && !database.allowConnections && database.oid === session.databaseOid)
    throw new DbError('invalid_parameter_value', 'cannot disallow connections for current database')
  session.change('database', database.oid, database)
  return { tag: 'ALTER DATABASE' }
}

function* drop(session: DdlContext, node: any): Command {
  refuseInBlock(session, 'DROP DATABASE')
  if (node.missing_ok && session.catalog.databaseNamed(node.dbname) === undefined) {
    session.notice(`database "${node.dbname}" does not exist, skipping`)
    return { tag: 'DROP DATABASE' }
  }
  const database = ownDatabase(session, node.dbname)
  if (database.isTemplate) throw new DbError('wrong_object_type', 'cannot drop a template database')
  if (database.oid === session.databaseOid)
    throw new DbError('object_in_use', 'cannot drop the currently open database')
  yield* vacate(session, database, optionsOf(node, ['force']).has('force'))
  // Somebody else may have dropped it meanwhile.
  if (!session.database.knows(database.oid)) throw new Outdated()
  for (const { kind, oid, sub, descriptor } of objectsOf(session.database.catalog(database.oid), new Set())) {
    if (descriptor.kind === 'relation') for (const id of storagesOf(descriptor)) session.catalogWriter.dropStorage(id)
    session.catalogWriter.changeIn(database.oid, kind, oid, undefined, sub)
  }
  for (const s of session.catalog.settings())
    if (s.database === database.oid) session.change('setting', s.oid, undefined, s.database)
  session.change('database', database.oid, undefined)
  return { tag: 'DROP DATABASE' }
}

/** Waits until no node has a session in the database; with `force` they are ended. Raises object_in_use. */
function* vacate(session: DdlContext, { oid, name }: DatabaseDescriptor, force: boolean): Generator<Step, void, void> {
  const { cluster, io } = session.database
  const deadline = io.clock.monotonicMicros() + leaveMs * 1000
  let request: UsersRequest = { database: oid, ending: [] }
  for (const backoff = new Backoff(1, 100); ;) {
    const answers = cluster && (yield* awaited(session, cluster.broadcast(usersTopic, request)))
    const roles = [session.database.users(request), ...(answers?.values() ?? [])].flatMap((of) => of ?? []) as number[]
    if (roles.length === 0) return
    if (io.clock.monotonicMicros() > deadline)
      throw new DbError('object_in_use', `database "${name}" is being accessed by other users`, {
        detail: `There ${roles.length === 1 ? 'is 1 other session' : `are ${roles.length} other sessions`} using the database.`,
      })
    if (force) {
      for (const role of roles) requireSignal(session, role, 'terminate')
      request = { database: oid, ending: roles }
    }
    yield* awaited(session, sleep(io.tasks, backoff.next()))
  }
}
