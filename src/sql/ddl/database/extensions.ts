/** CREATE, ALTER and DROP EXTENSION: the extension's row, its comment. What it brings is there with it. */

import { DbError, END, type Step, WAIT } from '../../../base/index.ts'
import { caseRulesOf, defaultCollation } from '../../catalog/collations.ts'
import type { ExtensionDescriptor } from '../../catalog/descriptors.ts'
import { type Extension, extensionOf, extensions } from '../../catalog/extensions.ts'
import { awaited } from '../../execute/awaited.ts'
import { functionsByName } from '../../functions/registry.ts'
import { quoteIdentifier } from '../../functions/string/quote.ts'
import { parse } from '../../parse/parser.ts'
import { builtinTypeNamed } from '../../types/registry.ts'
import { setBuiltinAcls } from '../access/grants.ts'
import { mayInDatabase, requireOwner } from '../access/privileges.ts'
import type { Command, CommandTable, DdlContext } from '../context.ts'
import { targetSchema } from '../context.ts'
import { catalogObject } from '../dependency/dependency-graph.ts'
import { dropObjects } from '../dependency/drop-objects.ts'
import { postgisObjects } from './postgis-objects.ts'

export const extensionCommands: CommandTable = {
  CreateExtensionStmt: { transactional: 'inside', writes: true, run: create },
  AlterExtensionStmt: { transactional: 'inside', writes: true, run: update },
}

/** pg_extension's own oid, as comments name their objects. */
const extensionClass = 3079

function* create(session: DdlContext, node: any): Command {
  const name: string = node.extname
  if (session.catalog.extensionNamed(name) !== undefined || name === 'plpgsql') {
    if (!node.if_not_exists) throw new DbError('duplicate_object', `extension "${name}" already exists`)
    session.notice(`extension "${name}" already exists, skipping`, 'NOTICE', { code: 'duplicate_object' })
    return { tag: 'CREATE EXTENSION' }
  }
  const extension = extensions.get(name)
  if (extension === undefined)
    throw new DbError('feature_not_supported', `extension "${name}" is not available`, {
      hint: 'See pg_available_extensions. gen_random_uuid() needs no extension.',
    })
  const options = new Map(((node.options ?? []) as any[]).map((o) => [o.DefElem.defname, o.DefElem.arg?.String?.sval]))
  const { version } = extension
  if ((options.get('new_version') ?? version) !== version)
    throw new DbError(
      'invalid_parameter_value',
      `extension "${name}" has no installation script nor update path for version "${options.get('new_version')}"`,
    )
  if (!mayInDatabase(session, 'C'))
    throw new DbError('insufficient_privilege', `permission denied to create extension "${name}"`, {
      hint: 'Must have CREATE privilege on current database to create this extension.',
    })
  if (name === 'citext' && caseRulesOf(session.catalog, defaultCollation).lower('I') !== 'i')
    throw new DbError('feature_not_supported', 'citext is not supported in a Turkish or Azerbaijani database', {
      hint: 'Use a nondeterministic collation, such as tr-u-ks-level2.',
    })
  const schema = targetSchema(session, options.get('schema'), false).oid
  requireNamesFree(session, extension, schema)
  const oid = session.newOid()
  const owner = session.role
  session.change('extension', oid, { kind: 'extension', oid, name, owner, schema, version })
  session.change('comment', oid, { kind: 'comment', oid, sub: 0, classOid: extensionClass, text: extension.comment })
  yield* createMembers(session, session.catalog.extension(oid)!)
  return { tag: 'CREATE EXTENSION' }
}

/** Creates the extension's stored objects whose names are free. Returns whether there were any. */
function* createMembers(session: DdlContext, extension: ExtensionDescriptor): Generator<Step, boolean, void> {
  if (extension.name !== 'postgis') return false
  const { schema } = extension
  const oidsOf = (name: string): number[] =>
    [session.catalog.relationNamed(schema, name) ?? [], session.catalog.functionsNamed(name)]
      .flat()
      .flatMap((d) => (d.schema === schema ? d.oid : []))
  const scripts = Object.entries(postgisObjects(quoteIdentifier(session.catalog.schema(schema)!.name))).filter(
    ([name]) => oidsOf(name).length === 0,
  )
  for (const [, script] of scripts) yield* runScript(session, script)
  const members = [...(extension.members ?? []), ...scripts.flatMap(([name]) => oidsOf(name))]
  session.change('extension', extension.oid, { ...extension, members })
  return scripts.length > 0
}

function* runScript(session: DdlContext, script: string): Generator<Step, void, void> {
  for (const { start, length } of parse(script)) {
    const text = script.slice(start, start + length)
    const { statementCache } = session
    const portal = statementCache.bind(statementCache.prepare(text, parse(text)[0], []), [], false)
    try {
      for (let step: Step; (step = portal.run({ row: () => true, copyOut: () => true }, 0)) !== END;) {
        if (step === WAIT) yield* awaited(session, portal.ready())
        else yield step
      }
    } finally {
      portal.close()
    }
  }
}

/** Each has one version. An extension of an earlier release gets the stored objects that it lacks. */
function* update(session: DdlContext, { extname: name, options }: any): Command {
  const extension = session.catalog.extensionNamed(name)
  if (extension === undefined) throw new DbError('undefined_object', `extension "${name}" does not exist`)
  requireOwner(session, extension.owner, `extension ${name}`)
  const { version } = extensions.get(name)!
  const wanted = options?.[0].DefElem.arg.String.sval ?? version
  if (wanted !== version)
    throw new DbError(
      'invalid_parameter_value',
      `extension "${name}" has no update path from version "${version}" to version "${wanted}"`,
    )
  if (!(yield* createMembers(session, extension)))
    session.notice(`version "${version}" of extension "${name}" is already installed`)
  return { tag: 'ALTER EXTENSION' }
}

/** Raises duplicate_object, duplicate_function when the schema has what the extension brings. */
function requireNamesFree({ catalog }: DdlContext, { first }: Extension, schema: number): void {
  if (first === undefined) return
  for (const t of catalog.types())
    if (t.schema === schema && builtinTypeNamed(t.name, first) !== undefined)
      throw new DbError('duplicate_object', `type "${t.name}" already exists`)
  for (const f of catalog.functions()) {
    const types = String(f.args.filter((a) => a.mode !== 'o' && a.mode !== 't').map((a) => a.type))
    const same = functionsByName(f.name, first).some((own) => String(own.args) === types)
    if (f.schema === schema && same)
      throw new DbError('duplicate_function', `function "${f.name}" already exists with same argument types`)
  }
}

export function* dropExtension(
  session: DdlContext,
  name: string,
  missingOk: boolean,
  cascade: boolean,
): Generator<Step, void, void> {
  const extension = session.catalog.extensionNamed(name)
  if (extension === undefined) {
    if (!missingOk) throw new DbError('undefined_object', `extension "${name}" does not exist`)
    session.notice(`extension "${name}" does not exist, skipping`)
    return
  }
  requireOwner(session, extension.owner, `extension ${name}`)
  yield* dropObjects(session, [catalogObject(extension)], cascade)
}

export function removeMemberGrants(session: DdlContext, name: string): void {
  for (const { oid } of session.catalog.systemGrants())
    if (extensionOf(oid) === name) session.change('relation', oid, undefined)
  const acls = session.catalog.builtinAcls() ?? []
  const kept = acls.filter(({ oid }) => extensionOf(oid) !== name)
  if (kept.length < acls.length) setBuiltinAcls(session, kept)
}
