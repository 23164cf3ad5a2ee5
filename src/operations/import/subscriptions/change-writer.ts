/**
 * Writes a publisher's rows into the local tables of the same names, as each table's owner.
 *
 * Changes of one shape share a statement, so a cluster locks and reads them in one request. Each table keeps its order of
 * changes. The order between tables matters only to replica triggers, and is kept where there are any.
 */
import { DbError, END, knobs, type Step, WAIT } from '../../../base/index.ts'
import type { Catalog } from '../../../sql/catalog/catalog.ts'
import type { Column, RelationDescriptor } from '../../../sql/catalog/descriptors.ts'
import { leavesOf } from '../../../sql/catalog/partitions.ts'
import { awaited } from '../../../sql/execute/awaited.ts'
import type { Writing } from '../../../sql/execute/modify/row-writer.ts'
import { quoteIdentifier } from '../../../sql/functions/string/quote.ts'
import { parse } from '../../../sql/parse/parser.ts'
import type { WorkerContext } from '../../../sql/session/contexts.ts'
import { asOwner } from '../../../sql/session/restricted.ts'
import type { Portal } from '../../../sql/session-api.ts'
import { Applier } from '../../apply/applier.ts'
import { type PublishedTable, qualified, type TableName } from './publisher-queries.ts'
import type { RemoteTable, RowMessage, Tuple } from './replication-stream.ts'

/** Rows per statement. Few sizes keep the plans few. */
const statementSizes = [128, 16, 4, 1]
const noRows = { row: () => true, copyOut: () => true }
const nothing = new Uint8Array(0)

export function localTable(catalog: Catalog, remote: TableName): RelationDescriptor {
  const table = catalog.relationNamed(catalog.schemaNamed(remote.schema)?.oid ?? 0, remote.name)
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
        hint: `Schema changes are not replicated. Run the same ALTER TABLE ${qualified(remote)} here, and the subscription continues.`,
      },
    )
  })
}

interface Target {
  readonly remote: RemoteTable
  readonly table: RelationDescriptor
  /** By position in the publisher's tuples. */
  readonly columns: readonly Column[]
  /** The positions that identify a row. */
  readonly key: readonly number[]
  /** Whether several rows may have the same key. */
  readonly scans: boolean
  readonly hasTriggers: boolean
  /** Whether updates of different rows can conflict, so that their order matters. */
  readonly hasSecondKey: boolean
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

function targetOf(catalog: Catalog, remote: RemoteTable): Target {
  const table = localTable(catalog, remote)
  const columns = localColumns(table, remote)
  const primary = table.constraints
    .find(({ type }) => type === 'p')
    ?.columns.map((n) => columns.findIndex((c) => c.number === n))
  const usesPrimary = remote.full && primary !== undefined && !primary.includes(-1)
  const parts = [table, ...leavesOf(catalog, table)]
  const keysOf = ({ indexes }: RelationDescriptor): number =>
    indexes
      .map((oid) => catalog.relationOf(oid).index!)
      .filter((index) => index.unique || index.deferrable || index.exclusion).length
  return {
    remote,
    table,
    columns,
    key: usesPrimary ? primary : remote.key,
    scans: remote.full && !usesPrimary,
    hasTriggers: parts.some(({ oid }) =>
      catalog.triggersOf(oid).some(({ enabled }) => enabled === 'R' || enabled === 'A'),
    ),
    hasSecondKey: parts.some((part) => keysOf(part) > 1),
  }
}

export class ChangeWriter {
  readonly #session: WorkerContext
  readonly #applier: Applier
  /** The owner of the last table written, whose deferred checks may be pending. */
  #owner: number | undefined

  constructor(session: WorkerContext) {
    this.#session = session
    this.#applier = new Applier(session)
  }

  *apply(changes: readonly RowMessage[]): Writing {
    const targets = new Map<RemoteTable, Target>()
    const open = new Map<number, Run>()
    const runs: Run[] = []
    for (const change of changes) {
      if (!targets.has(change.table)) targets.set(change.table, targetOf(this.#session.catalog, change.table))
      const target = targets.get(change.table)!
      const { type, row, old } = change
      const key = type === 'insert' ? [] : target.key.map((i) => (old ?? row)![i])
      const isKept = (i: number): boolean => type === 'update' && target.key.includes(i) && (old ?? row)[i] === row[i]
      const sent = row?.flatMap((value, i) => (value === undefined ? [] : i)) ?? []
      const written = sent.every(isKept) ? sent : sent.filter((i) => !isKept(i))
      const isAlone =
        type !== 'insert' &&
        (target.scans || (type === 'update' && (target.hasSecondKey || written.some((i) => target.key.includes(i)))))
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
    for (const run of runs) yield* this.#asOwnerOf(run.target.table, () => this.#write(run))
  }

  truncate(tables: readonly RemoteTable[], restartsIdentity: boolean): Writing {
    const { catalog } = this.#session
    const names = tables.map((remote) => withoutHeirs(localTable(catalog, remote), remote))
    const text = `truncate ${names}${restartsIdentity ? ' restart identity' : ''}`
    return this.#asOwnerOf(localTable(catalog, tables[0]), () =>
      this.#runPortal(text, (portal) => this.#finish(portal, () => portal.run(noRows, 0))),
    )
  }

  /** COPY FROM. `next` resolves to undefined at the end of the data. */
  copy(published: PublishedTable, next: () => Promise<Uint8Array | undefined>): Writing {
    const table = localTable(this.#session.catalog, published)
    const names = localColumns(table, published).map(({ name }) => quoteIdentifier(name))
    const text = `copy ${qualified(published)} ${names.length === 0 ? '' : `(${names})`} from stdin`
    return this.#asOwnerOf(table, () => this.#runPortal(text, (portal) => this.#feed(portal, next)))
  }

  /** Runs the deferred checks, which the commit must not run with the subscription's privileges. */
  *checkDeferred(): Writing {
    const session = this.#session
    if (this.#owner !== undefined)
      yield* asOwner(session, this.#owner, () => session.deferred.runImmediate(session, true))
    this.#owner = undefined
  }

  *#asOwnerOf(table: RelationDescriptor, work: () => Writing): Writing {
    if (this.#owner !== table.owner) yield* this.checkDeferred()
    this.#owner = table.owner
    try {
      yield* asOwner(this.#session, table.owner, work)
    } catch (error) {
      if (!(error instanceof DbError) || error.retryable) throw error
      const hint = error.hint ?? 'Make the table and its rows match the publisher, and the subscription continues.'
      throw new DbError(error.code, `could not apply to table "${table.name}": ${error.message}`, {
        hint,
        cause: error,
      })
    }
  }

  *#runPortal(text: string, run: (portal: Portal) => Writing): Writing {
    const portal = this.#session.utilityPortal(parse(text)[0].node, text, false, text)
    try {
      yield* run(portal)
    } finally {
      portal.close()
    }
  }

  *#feed(portal: Portal, next: () => Promise<Uint8Array | undefined>): Writing {
    for (;;) {
      const chunk = yield* awaited(this.#session, next())
      if (chunk === undefined) break
      yield* this.#finish(portal, () => portal.copyIn(nothing), portal.copyIn(chunk))
    }
    yield* this.#finish(portal, () => portal.copyDone())
    yield* this.#finish(portal, () => portal.run(noRows, 0))
  }

  *#finish(portal: Portal, again: () => Step, first = again()): Writing {
    for (let step = first; step !== END; step = again())
      if (step === WAIT) yield* awaited(this.#session, portal.ready())
      else yield step
  }

  *#write(run: Run): Writing {
    const { target, type, written } = run
    const session = this.#session
    const columns = [...written, ...(type === 'insert' ? [] : target.key)].map((i) => target.columns[i])
    const types = columns.map((column) => session.types.types.type(column.type))
    const rows = [...run.rows.values()]
    for (let done = 0; done < rows.length; ) {
      const fits = (n: number): boolean =>
        n <= rows.length - done && n * columns.length <= knobs.maxApplyParameters && columns.length > 0
      const size = statementSizes.find(fits) ?? 1
      const batch = rows.slice(done, (done += size))
      const values = batch.flatMap((row) =>
        row.map((text, i) => (typeof text === 'string' ? types[i].parse(text, -1, session.types) : null)),
      )
      const text = statementOf(run, size, columns.length)
      session.startStatement()
      yield* this.#applier.query(
        text,
        () => text,
        batch.flatMap(() => columns.map((column) => column.type)),
        values,
      )
    }
  }
}

function withoutHeirs(table: RelationDescriptor, name: TableName): string {
  return `${table.partitioning === undefined ? 'only ' : ''}${qualified(name)}`
}

const texts = new WeakMap<RemoteTable, Map<string, { readonly table: RelationDescriptor; readonly text: string }>>()

function statementOf(run: Run, size: number, width: number): string {
  const { remote, table } = run.target
  if (!texts.has(remote)) texts.set(remote, new Map())
  const known = texts.get(remote)!
  const name = `${run.type} ${run.written} ${size}`
  if (known.get(name)?.table !== table) known.set(name, { table, text: buildStatement(run, size, width) })
  return known.get(name)!.text
}

function buildStatement({ target, type, written }: Run, size: number, width: number): string {
  const { remote, table, columns, key, scans } = target
  const nameOf = (i: number): string => quoteIdentifier(columns[i].name)
  const rows = Array.from(
    { length: size },
    (_, row) => `(${Array.from({ length: width }, (_, i) => `$${row * width + i + 1}`)})`,
  )
  const insert = (names: readonly string[]): string =>
    `insert into ${qualified(remote)} (${names}) overriding system value`
  if (type === 'insert')
    return width === 0
      ? `insert into ${qualified(remote)} default values`
      : `${insert(written.map(nameOf))} values ${rows}`
  const from = withoutHeirs(table, remote)
  const source = `(values ${rows}) v`
  const keyValue = (k: number): string => `v.column${written.length + k + 1}`
  // Some types have no equality, and equal values may differ in their text.
  const same = key.map((i, k) => `s.${nameOf(i)}::text is not distinct from $${written.length + k + 1}::text`)
  const match = scans
    ? `(t.tableoid, t.ctid::text) = (select s.tableoid, s.ctid::text from ${from} s where ${same.join(' and ')} limit 1)`
    : key.map((i, k) => `t.${nameOf(i)} = ${keyValue(k)}`).join(' and ')
  const remove = `delete from ${from} t using ${source} where ${match}`
  if (type === 'delete') return remove
  if (!written.some((i) => columns[i].identity === 'a'))
    return `update ${from} t set ${written.map((i, n) => `${nameOf(i)} = v.column${n + 1}`)} from ${source} where ${match}`
  // UPDATE cannot assign to a GENERATED ALWAYS identity column.
  const stored = table.columns.filter((c) => !c.dropped && c.generated === undefined)
  const values = stored.map((c) => {
    const n = written.findIndex((i) => columns[i] === c)
    return n < 0 ? `t.${quoteIdentifier(c.name)}` : `v.column${n + 1}`
  })
  return `with moved as (${remove} returning ${values}) ${insert(stored.map((c) => quoteIdentifier(c.name)))} select * from moved`
}
