/** Reads the source's schema with pg_dump, and tries each of its statements on the target. */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { DbError, type Transaction } from '../../client/index.ts'
import { qualified, quoted } from '../../operations/import/subscriptions/publisher-queries.ts'
import { importObject } from '../../operations/import/subscriptions/source-guard.ts'
import { withoutPassword } from '../../operations/import/subscriptions/subscription-views.ts'
import { publisherAddress } from '../../wire/pg-client/publisher-client.ts'
import { StatementSplitter } from '../shell/splitter.ts'
import type { Statement } from './role-copy.ts'
import type { Server } from './servers.ts'
import type { Obstacle } from './source-inventory.ts'

const dumpOptions = [
  '--schema-only',
  '--no-publications',
  '--no-subscriptions',
  '--no-tablespaces',
  `--exclude-schema=${importObject.slice(1, -1)}`,
  '--encoding=UTF8',
  '--no-password',
  // The target reserves words that an older source does not.
  '--quote-all-identifiers',
]

/** pg_dump has no option that leaves out another import's event triggers. */
const guardTrigger = new RegExp(`^(CREATE|ALTER) EVENT TRIGGER "${importObject.slice(1, -1)}"`, 'm')

export async function dumpSchema(connection: string): Promise<string[]> {
  // Other users can read a command line.
  const env = { ...process.env, PGPASSWORD: publisherAddress(connection).password }
  const args = [...dumpOptions, `--dbname=${withoutPassword(connection)}`]
  const { stdout } = await promisify(execFile)('pg_dump', args, { env, maxBuffer: 1 << 28 }).catch((error) => {
    throw new DbError(
      'io_error',
      `pg_dump failed: ${error.code === 'ENOENT' ? 'it is not installed' : String(error.stderr).trim()}`,
      {
        hint: "Put a pg_dump of the source's version or later on the PATH. Or create the tables yourself, and give --data-only.",
      },
    )
  })
  const splitter = new StatementSplitter()
  splitter.feed(stdout)
  const statements: string[] = []
  for (let piece = splitter.take(); piece !== undefined; piece = splitter.take())
    if (piece.kind === 'statement' && !guardTrigger.test(piece.text)) statements.push(piece.text)
  return statements
}

/** Errors that follow from the absence of an object that failed earlier. */
const consequence = /^(42P01|42704|42883|3F000)$/

/** Runs every statement that the target accepts, and returns the others. */
export async function trySchema(tx: Transaction, statements: readonly string[]): Promise<Obstacle[]> {
  const obstacles: Obstacle[] = []
  const failed: string[] = []
  let object = 'the schema'
  for (const statement of statements) {
    const [, name, type, schema] = /^-- Name: (.*); Type: (.*); Schema: (.*); Owner/m.exec(statement) ?? []
    if (name !== undefined) object = `${type.toLowerCase()} ${schema === '-' ? '' : `${schema}.`}${name}`
    try {
      await tx.savepoint(() => tx.script(statement))
    } catch (error) {
      if (!(error instanceof DbError) || /^(08|40|57)/.test(error.sqlstate)) throw error
      // Later versions of pg_dump set parameters that PostgreSQL 15 lacks.
      if (/^SET \w+ = /m.test(statement) && name === undefined) continue
      if (obstacles.at(-1)?.object === object) continue
      const isConsequence = consequence.test(error.sqlstate) && failed.some((one) => error.message.includes(`${one}"`))
      if (name !== undefined) failed.push(name)
      if (isConsequence && !/^(TABLE|VIEW)$/.test(type)) continue
      const exists = error.code.startsWith('duplicate_')
      const remedy = exists
        ? 'Import into an empty database, or give --data-only to fill the existing tables.'
        : 'Change or drop it on the source, or create the schema yourself and give --data-only.'
      obstacles.push({ object, cause: error.message, remedy, skippable: !exists })
    }
  }
  await tx.script('reset all')
  return obstacles
}

/** Runs independent statements, and returns those that the target rejects. */
export async function tryStatements(tx: Transaction, statements: readonly Statement[]): Promise<Obstacle[]> {
  const obstacles: Obstacle[] = []
  for (const { object, text } of statements)
    await tx
      .savepoint(() => tx.script(text))
      .catch((error: unknown) => {
        if (!(error instanceof DbError) || /^(08|40|57)/.test(error.sqlstate)) throw error
        obstacles.push({ object, cause: error.message, remedy: 'Change it on the source.', skippable: true })
      })
  return obstacles
}

/**
 * Two parts of a schema wait for the import's end. A trigger that fires on a replica would repeat effects that are replicated too,
 * and a domain's NOT VALID constraint would reject older values.
 */
export async function postponedStatements(server: Server, action: 'remove' | 'restore'): Promise<Statement[]> {
  const triggers =
    await server.query(`select tgrelid::regclass::text, tgname::text, case tgenabled when 'A' then 'always' else 'replica' end
    from pg_trigger t where tgenabled in ('A', 'R') and not tgisinternal and coalesce(to_jsonb(t) ->> 'tgparentid', '0') = '0'`)
  const checks = await server.query(`select contypid::regtype::text, conname::text, pg_get_constraintdef(oid)
    from pg_constraint where contypid <> 0 and not convalidated`)
  const restoring = (text: string | null): string | null => (action === 'restore' ? text : '')
  return [
    ...triggers.map(([table, name, mode]) => ({
      object: `trigger ${name} of ${table}`,
      text: `alter table ${table} enable ${restoring(mode)} trigger ${quoted(name!)}`,
    })),
    ...checks.map(([domain, name, definition]) => ({
      object: `constraint ${name} of ${domain}`,
      text: `alter domain ${domain} drop constraint if exists ${quoted(name!)};
        ${restoring(`alter domain ${domain} add constraint ${quoted(name!)} ${definition}`)}`,
    })),
  ]
}

/** By table: the target's columns whose type takes no values, such as xml. CREATE TABLE accepts those types. */
export async function unsupportedColumns(tx: Transaction): Promise<Map<string, Obstacle>> {
  const { rows } = await tx.query(`with recursive used (relation, name, type) as (
      select attrelid, attname, atttypid from pg_attribute where attrelid >= 16384 and attnum > 0 and not attisdropped
      union select relation, name, part from used join pg_type t on t.oid = type,
        lateral (values (t.typelem), (t.typbasetype) union all select atttypid from pg_attribute where attrelid = t.typrelid and attnum > 0) p (part)
        where part <> 0)
    select n.nspname as schema, c.relname as name, used.name as column, type::regtype::text from used
      join pg_class c on c.oid = relation join pg_namespace n on n.oid = c.relnamespace where c.relkind = 'r' and type < 16384`)
  const obstacles = new Map<string, Obstacle>()
  for (const [type, users] of Map.groupBy(rows, (row) => row.type)) {
    const error = await tx.savepoint(() => tx.query(`select ''::${type}`)).catch((cause: DbError) => cause)
    if (!(error instanceof DbError) || error.code !== 'feature_not_supported') continue
    for (const { schema, name, column } of users) {
      const table = qualified({ schema, name })
      const remedy =
        'Change its type on the source. Or create the schema yourself with text there, and give --data-only.'
      obstacles.set(table, {
        object: `table ${table}`,
        cause: `column "${column}" has the unsupported type ${type}`,
        remedy,
        skippable: true,
      })
    }
  }
  return obstacles
}
