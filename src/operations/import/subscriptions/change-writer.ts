/**
 * Writes a publisher's rows into the local tables.
 *
 * Changes of one shape share a statement, so a cluster locks and reads them in one request. Each table keeps its order of
 * changes. The order between tables matters only to replica triggers, and is kept where there are any.
 */
import { DbError, knobs } from '../../../base/index.ts'
import { formatType } from '../../../sql/bind/type-name.ts'
import type { Catalog } from '../../../sql/catalog/catalog.ts'
import type { Column, RelationDescriptor } from '../../../sql/catalog/descriptors.ts'
import { schemaOfFact } from '../../../sql/catalog/extensions.ts'
import { withParts } from '../../../sql/catalog/partitions.ts'
import type { Writing } from '../../../sql/execute/modify/row-writer.ts'
import { textOid } from '../../../sql/types/oids.ts'
import { qualifiedName } from '../../apply/applier.ts'
import { DeferredKeys } from './deferred-keys.ts'
import { qualified, quoted, type TableName } from './publisher-queries.ts'
import { hasReplicaTriggers, type ReplicaStatements, withoutHeirs } from './replica-statements.ts'
import type { RemoteTable, RowMessage, Tuple } from './replication-stream.ts'

/** Rows per statement. Few sizes keep the plans few. */
const statementSizes = [128, 16, 4, 1]
/** Limit: beyond it, a table's deferrable primary key is checked before the commit. */
const maxDeferredKeyBytes = 64 << 20

export function findTable(catalog: Catalog, remote: TableName): RelationDescriptor | undefined {
  return catalog.relationNamed(catalog.schemaNamed(remote.schema)?.oid ?? 0, remote.name)
}

export function localTable(catalog: Catalog, remote: TableName): RelationDescriptor {
  const table = findTable(catalog, remote)
  if (table?.relkind === 'r') return table
  throw new DbError('undefined_table', `published table ${qualified(remote)} does not exist here`, {
    hint: 'Create it as it is on the publisher. Schema changes are not replicated.',
  })
}

export function localColumns(
  table: RelationDescriptor,
  remote: TableName & { readonly columns: readonly string[] },
): Column[] {
  return remote.columns.map((name) => {
    const column = table.columns.find((c) => !c.dropped && c.name === name)
    if (column !== undefined) return column
    throw new DbError(
      'undefined_column',
      `published column "${name}" of table ${qualified(remote)} does not exist here`,
      {
        hint: `Schema changes are not replicated. Run the same ALTER TABLE ${qualified(remote)} here.`,
      },
    )
  })
}

interface Target {
  readonly catalog: Catalog
  readonly remote: RemoteTable
  readonly table: RelationDescriptor
  /** By position in the publisher's tuples. */
  readonly columns: readonly Column[]
  /** The positions that identify a row. */
  readonly key: readonly number[]
  /** Whether they are the local primary key, and whether that is DEFERRABLE. */
  readonly isPrimary: boolean
  readonly defersKey: boolean
  /** Whether several rows may have the same key. */
  readonly scans: boolean
  readonly hasTriggers: boolean
  /** Whether updates of different rows can conflict, so that their order matters. */
  readonly hasSecondKey: boolean
  /** Statements by their shape and size. */
  readonly texts: Map<string, string>
}

/** Consecutive changes of one table that one statement can apply. */
interface Run {
  readonly target: Target
  readonly type: RowMessage['type']
  /** The positions that are written. */
  readonly written: readonly number[]
  readonly shape: string | undefined
  /** The written values followed by the key. Updates are stored by key, so the last one of a row wins. */
  readonly rows: Map<unknown, Tuple>
}

function targetOf(catalog: Catalog, remote: RemoteTable, table: RelationDescriptor): Target {
  const columns = localColumns(table, remote)
  const constraint = table.constraints.find(({ type }) => type === 'p')
  const primary = constraint?.columns.map((n) => columns.findIndex((c) => c.number === n))
  const hasPrimary = primary !== undefined && !primary.includes(-1)
  const key = remote.full && hasPrimary ? primary : remote.key
  const keysOf = ({ indexes }: RelationDescriptor): number =>
    indexes
      .map((oid) => catalog.relationOf(oid).index!)
      .filter((index) => index.unique || index.deferrable || index.exclusion).length
  return {
    catalog,
    remote,
    table,
    columns,
    key,
    isPrimary: hasPrimary && primary.length === key.length && primary.every((i) => key.includes(i)),
    defersKey: remote.full && hasPrimary && constraint!.deferrable,
    scans: remote.full && !hasPrimary,
    hasTriggers: hasReplicaTriggers(catalog, table),
    hasSecondKey: withParts(catalog, table.oid).some((part) => keysOf(part) > 1),
    texts: new Map(),
  }
}

/** The local table cannot be brought up to date by the changes alone. */
export class StaleCopy extends Error {
  readonly table: number

  constructor(table: RelationDescriptor) {
    super(`a change of table "${table.name}" matches no row`)
    this.table = table.oid
  }
}

export class ChangeWriter {
  readonly #statements: ReplicaStatements
  readonly #tableOf: (remote: RemoteTable) => RelationDescriptor
  readonly #targets = new WeakMap<RemoteTable, Target>()
  /** By local table. */
  readonly #deferredKeys = new Map<number, DeferredKeys>()

  constructor(statements: ReplicaStatements, tableOf: (remote: RemoteTable) => RelationDescriptor) {
    this.#statements = statements
    this.#tableOf = tableOf
  }

  *apply(changes: readonly RowMessage[]): Writing {
    yield* this.#applyInOrder(changes.flatMap((change) => this.#admit(change)))
    for (const keys of this.#deferredKeys.values())
      if (keys.bytes > maxDeferredKeyBytes) yield* this.#applyInOrder(keys.take())
  }

  /** Call it before each commit. */
  *finish(): Writing {
    for (const keys of this.#deferredKeys.values()) yield* this.#applyInOrder(keys.take())
  }

  truncate(remote: RemoteTable, restartsIdentity: boolean): Writing {
    const table = this.#tableOf(remote)
    this.#deferredKeys.delete(table.oid)
    return this.#statements.truncate(table, restartsIdentity)
  }

  /** Deletes every row that equals one of these in the remote table's columns. Returns their number. */
  *deleteAll(remote: RemoteTable, rows: readonly Tuple[]): Writing<number> {
    const { session } = this.#statements
    const target = this.#target(remote)
    const { catalog, table, columns } = target
    if (target.isPrimary)
      return yield* this.#write({
        target,
        type: 'delete',
        written: [],
        shape: undefined,
        rows: new Map(rows.entries()),
      })
    const values = columns.map((c, i) => `(k.v ->> ${i})::${formatType(session, c.type, c.typmod)}`)
    const text = `delete from ${withoutHeirs(catalog, table)} where row(${columns.map((c) => quoted(c.name))})::text
      in (select row(${values})::text from pg_catalog.jsonb_array_elements($1::jsonb) k (v))`
    return (yield* this.#statements.query(table, text, [textOid], () => [JSON.stringify(rows)])).affected
  }

  #target(remote: RemoteTable): Target {
    const { catalog } = this.#statements.session
    if (this.#targets.get(remote)?.catalog !== catalog)
      this.#targets.set(remote, targetOf(catalog, remote, this.#tableOf(remote)))
    return this.#targets.get(remote)!
  }

  #admit(change: RowMessage): RowMessage | RowMessage[] {
    const { table, key, defersKey } = this.#target(change.table)
    if (defersKey && !this.#deferredKeys.has(table.oid)) this.#deferredKeys.set(table.oid, new DeferredKeys())
    const keys = this.#deferredKeys.get(table.oid)
    return keys === undefined ? change : defersKey ? keys.admit(change, key) : [...keys.take(), change]
  }

  *#applyInOrder(changes: readonly RowMessage[]): Writing {
    const open = new Map<number, Run>()
    const runs: Run[] = []
    for (const change of changes) {
      const target = this.#target(change.table)
      const { type, row, old } = change
      const key = type === 'insert' ? [] : target.key.map((i) => (old ?? row)![i])
      const isKept = (i: number): boolean => type === 'update' && target.key.includes(i) && (old ?? row)[i] === row[i]
      const sent = row?.flatMap((value, i) => (value === undefined || target.columns[i].generated ? [] : i)) ?? []
      if (type === 'update' && sent.length === 0) continue
      const written = sent.every(isKept) ? sent : sent.filter((i) => !isKept(i))
      const isAlone =
        type !== 'insert' && (target.scans || (type === 'update' && (target.hasSecondKey || !target.key.every(isKept))))
      const shape = isAlone || target.hasTriggers ? undefined : `${type} ${written}`
      let run = open.get(target.table.oid)
      if (target.hasTriggers) open.clear()
      if (run?.target !== target || shape === undefined || run.shape !== shape) {
        run = { target, type, written, shape, rows: new Map() }
        runs.push(run)
        open.set(target.table.oid, run)
      }
      run.rows.set(type === 'update' ? key.join('\0') : run.rows.size, [...written.map((i) => row![i]), ...key])
    }
    for (const run of runs) yield* this.#write(run)
  }

  /** Returns the number of rows changed. */
  *#write(run: Run): Writing<number> {
    const { target, type, written } = run
    const { session } = this.#statements
    if (type !== 'insert' && target.key.length === 0)
      throw target.remote.mustMatch ? new StaleCopy(target.table) : ambiguousIdentity(target)
    const columns = [...written, ...(type === 'insert' ? [] : target.key)].map((i) => target.columns[i])
    const types = columns.map((column) => session.types.types.type(column.type))
    const rows = [...run.rows.values()]
    let changed = 0
    for (let done = 0; done < rows.length;) {
      const fits = (n: number): boolean =>
        n <= rows.length - done && n * columns.length <= knobs.maxApplyParameters && columns.length > 0
      const size = statementSizes.find(fits) ?? 1
      const batch = rows.slice(done, (done += size))
      const name = `${type} ${written} ${size}`
      if (!target.texts.has(name)) target.texts.set(name, buildStatement(run, size, columns.length))
      const { affected } = yield* this.#statements.query(
        target.table,
        target.texts.get(name)!,
        batch.flatMap(() => columns.map((column) => column.type)),
        () =>
          batch.flatMap((row) =>
            row.map((text, i) => (typeof text === 'string' ? types[i].parse(text, -1, session.types) : null)),
          ),
      )
      if (affected > size) throw ambiguousIdentity(target)
      if (affected < size && target.remote.mustMatch && !target.hasTriggers && type !== 'insert')
        throw new StaleCopy(target.table)
      changed += affected
    }
    return changed
  }
}

/** PostgreSQL before 18 leaves generated columns out of a key. */
function ambiguousIdentity({ remote }: Target): DbError {
  return new DbError(
    'cardinality_violation',
    `the published key of table ${qualified(remote)} does not identify one row`,
    {
      hint: `On the publisher, run ALTER TABLE ${qualified(remote)} REPLICA IDENTITY FULL. Then copy the table again.`,
    },
  )
}

/** An extension's operators are in its schema, which need not be in the search path. */
function equalityOf(catalog: Catalog, type: number): string {
  const base = catalog.type(type)?.base
  if (base) return equalityOf(catalog, base)
  return `operator(${quoted(catalog.schema(schemaOfFact(catalog, type)!)?.name ?? 'pg_catalog')}.=)`
}

function buildStatement({ target, type, written }: Run, size: number, width: number): string {
  const { catalog, table, columns, key, scans } = target
  const nameOf = (i: number): string => quoted(columns[i].name)
  const rows = Array.from(
    { length: size },
    (_, row) => `(${Array.from({ length: width }, (_, i) => `$${row * width + i + 1}`)})`,
  )
  const insert = (names: readonly string[]): string =>
    `insert into ${qualifiedName(catalog, table)} (${names}) overriding system value`
  if (type === 'insert')
    return width === 0
      ? `insert into ${qualifiedName(catalog, table)} default values`
      : `${insert(written.map(nameOf))} values ${rows}`
  const from = withoutHeirs(catalog, table)
  const source = `(values ${rows}) v`
  const keyValue = (k: number): string => `v.column${written.length + k + 1}`
  // Some types have no equality, and equal values may differ in their text.
  const same = key.map(
    (i, k) => `s.${nameOf(i)}::text collate "C" is not distinct from $${written.length + k + 1}::text`,
  )
  const match = scans
    ? `(t.tableoid, t.ctid::text) = (select s.tableoid, s.ctid::text from ${from} s where ${same.join(' and ')} limit 1)`
    : key.map((i, k) => `t.${nameOf(i)} ${equalityOf(catalog, columns[i].type)} ${keyValue(k)}`).join(' and ')
  const remove = `delete from ${from} t using ${source} where ${match}`
  if (type === 'delete') return remove
  if (!written.some((i) => columns[i].identity === 'a'))
    return `update ${from} t set ${written.map((i, n) => `${nameOf(i)} = v.column${n + 1}`)} from ${source} where ${match}`
  // UPDATE cannot assign to a GENERATED ALWAYS identity column.
  const stored = table.columns.filter((c) => !c.dropped && c.generated === undefined)
  const values = stored.map((c) => {
    const n = written.findIndex((i) => columns[i] === c)
    return n < 0 ? `t.${quoted(c.name)}` : `v.column${n + 1}`
  })
  return `with moved as (${remove} returning ${values}) ${insert(stored.map((c) => quoted(c.name)))} select * from moved`
}
