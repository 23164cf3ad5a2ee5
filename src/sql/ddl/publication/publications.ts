/** CREATE, ALTER and DROP PUBLICATION. */
import type { AlterPublicationStmt, CreatePublicationStmt, DefElem, Node } from '@pgsql/types'
import { DbError } from '../../../base/index.ts'
import { type PublicationDescriptor, publicationActions } from '../../catalog/descriptors.ts'
import { splitPath } from '../../catalog/names.ts'
import { liveMembers } from '../../catalog/publications.ts'
import { requireDatabaseCreate, requireNewOwner, requireOwner } from '../access/privileges.ts'
import type { Command, CommandTable, DdlContext } from '../context.ts'
import { checkMembers, type Members, readMembers, requireSuperuser } from './publication-members.ts'

export const publicationCommands: CommandTable = {
  CreatePublicationStmt: { transactional: 'inside', writes: true, run: createPublication },
  AlterPublicationStmt: { transactional: 'inside', writes: true, run: alterPublication },
}

type Options = Partial<Pick<PublicationDescriptor, 'actions' | 'viaRoot'>>

export function optionText({ arg }: DefElem): string | undefined {
  if (arg === undefined) return undefined
  if ('String' in arg) return arg.String.sval ?? ''
  if ('Integer' in arg) return String(arg.Integer.ival ?? 0)
  const [word] = 'TypeName' in arg ? (arg.TypeName.names ?? []) : []
  return word !== undefined && 'String' in word ? word.String.sval : '?'
}

function readOptions(nodes: readonly Node[] = []): Options {
  const elements = nodes.flatMap((node) => ('DefElem' in node ? node.DefElem : []))
  if (new Set(elements.map(({ defname }) => defname)).size < elements.length)
    throw new DbError('syntax_error', 'conflicting or redundant options')
  let options: Options = {}
  for (const element of elements) {
    const { defname } = element
    const text = optionText(element)
    if (defname === 'publish') {
      if (text === undefined) throw new DbError('syntax_error', 'publish requires a parameter')
      const names = splitPath(text)
      const unknown = names.find((name) => !publicationActions.some((action) => action === name))
      if (unknown !== undefined)
        throw new DbError('syntax_error', `unrecognized value for publication option "publish": "${unknown}"`)
      options = { ...options, actions: publicationActions.filter((action) => names.includes(action)) }
    } else if (defname === 'publish_via_partition_root') {
      if (!/^(true|on|1|false|off|0)$/i.test(text ?? 'true'))
        throw new DbError('syntax_error', `${defname} requires a Boolean value`)
      options = { ...options, viaRoot: /^(true|on|1)$/i.test(text ?? 'true') }
    } else throw new DbError('syntax_error', `unrecognized publication parameter: "${defname}"`)
  }
  return options
}

function requireFreeName(session: DdlContext, name: string): void {
  if (session.catalog.publicationNamed(name) !== undefined)
    throw new DbError('duplicate_object', `publication "${name}" already exists`)
}

function save(session: DdlContext, publication: PublicationDescriptor): void {
  checkMembers(session, publication)
  session.change('publication', publication.oid, publication)
}

/** Throws unless the publication exists and the current role owns it. */
export function ownPublication(session: DdlContext, name: string): PublicationDescriptor {
  const publication = session.catalog.publicationNamed(name)
  if (publication === undefined) throw new DbError('undefined_object', `publication "${name}" does not exist`)
  requireOwner(session, publication.owner, `publication ${name}`)
  return liveMembers(session.catalog, publication)
}

function* createPublication(session: DdlContext, node: CreatePublicationStmt): Command {
  const { pubname: name = '', for_all_tables: allTables = false } = node
  requireDatabaseCreate(session)
  if (allTables) requireSuperuser(session, 'create FOR ALL TABLES publication')
  requireFreeName(session, name)
  const options = readOptions(node.options)
  const oid = session.newOid()
  const members = yield* readMembers(session, node.pubobjects ?? [], true)
  if (members.schemas.length > 0) requireSuperuser(session, 'create FOR TABLES IN SCHEMA publication')
  const defaults = { actions: publicationActions, viaRoot: false }
  save(session, { kind: 'publication', oid, name, owner: session.role, allTables, ...defaults, ...options, ...members })
  return { tag: 'CREATE PUBLICATION' }
}

function* alterPublication(session: DdlContext, node: AlterPublicationStmt): Command {
  const publication = ownPublication(session, node.pubname!)
  if (node.pubobjects === undefined) {
    save(session, { ...publication, ...readOptions(node.options) })
    return { tag: 'ALTER PUBLICATION' }
  }
  if (publication.allTables)
    throw new DbError(
      'object_not_in_prerequisite_state',
      `publication "${publication.name}" is defined as FOR ALL TABLES`,
      {
        detail: 'Tables and schemas cannot be added to or dropped from FOR ALL TABLES publications.',
      },
    )
  const drops = node.action === 'AP_DropObjects'
  const named = yield* readMembers(session, node.pubobjects, !drops)
  if (named.schemas.length > 0 && !drops) requireSuperuser(session, 'add or set schemas')
  const members = node.action === 'AP_SetObjects' ? named : (drops ? without : withAdded)(session, publication, named)
  save(session, { ...publication, ...members })
  return { tag: 'ALTER PUBLICATION' }
}

function withAdded({ catalog }: DdlContext, { name, tables, schemas }: PublicationDescriptor, added: Members): Members {
  const duplicate = (what: string) =>
    new DbError('duplicate_object', `${what} is already member of publication "${name}"`)
  for (const { table } of added.tables)
    if (tables.some((one) => one.table === table)) throw duplicate(`relation "${catalog.relationOf(table).name}"`)
  for (const { schema } of added.schemas)
    if (schemas.some((one) => one.schema === schema)) throw duplicate(`schema "${catalog.schema(schema)!.name}"`)
  return { tables: [...tables, ...added.tables], schemas: [...schemas, ...added.schemas] }
}

function without({ catalog }: DdlContext, { tables, schemas }: Members, dropped: Members): Members {
  for (const { table } of dropped.tables)
    if (!tables.some((one) => one.table === table))
      throw new DbError(
        'undefined_object',
        `relation "${catalog.relationOf(table).name}" is not part of the publication`,
      )
  for (const { schema } of dropped.schemas)
    if (!schemas.some((one) => one.schema === schema))
      throw new DbError(
        'undefined_object',
        `tables from schema "${catalog.schema(schema)!.name}" are not part of the publication`,
      )
  return {
    tables: tables.filter(({ table }) => !dropped.tables.some((one) => one.table === table)),
    schemas: schemas.filter(({ schema }) => !dropped.schemas.some((one) => one.schema === schema)),
  }
}

export function renamePublication(session: DdlContext, from: string, name: string): void {
  const publication = ownPublication(session, from)
  requireDatabaseCreate(session)
  requireFreeName(session, name)
  session.change('publication', publication.oid, { ...publication, name })
}

export function setPublicationOwner(session: DdlContext, name: string, owner: number): void {
  const publication = ownPublication(session, name)
  requireNewOwner(session, owner)
  const isWide = publication.allTables || publication.schemas.length > 0
  if (isWide && !session.rights.superuser && !session.catalog.role(owner)?.superuser)
    throw new DbError('insufficient_privilege', `permission denied to change owner of publication "${name}"`, {
      hint: 'The owner of a FOR ALL TABLES or FOR TABLES IN SCHEMA publication must be a superuser.',
    })
  session.change('publication', publication.oid, { ...publication, owner })
}

export function dropPublication(session: DdlContext, name: string, missingOk: boolean): void {
  if (missingOk && session.catalog.publicationNamed(name) === undefined)
    return session.notice(`publication "${name}" does not exist, skipping`)
  const { oid } = ownPublication(session, name)
  if (session.catalog.comment(oid) !== undefined) session.change('comment', oid, undefined)
  session.change('publication', oid, undefined)
}
