/** COPY FROM: splits the client's stream into records and converts them to rows. */

import type { CopyStmt } from '@pgsql/types'
import { DbError, END, knobs, type Step, WAIT, YIELD } from '../../base/index.ts'
import { ByteWriter, ValueSlice } from '../../encoding/index.ts'
import type { Timer } from '../../io/index.ts'
import { rowExclusive, rowShare } from '../../transaction/index.ts'
import { ParameterTypes } from '../bind/context.ts'
import { inputSuspends } from '../bind/domain-calls.ts'
import { lookUpRelation } from '../bind/from.ts'
import { insertColumns } from '../bind/modify.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { Column, RelationDescriptor } from '../catalog/descriptors.ts'
import { refuseForeignTemporary } from '../catalog/names.ts'
import { isUnderDefault, leavesOf } from '../catalog/partitions.ts'
import { isSecured } from '../catalog/privileges.ts'
import { isRegional } from '../catalog/regional-tables.ts'
import { requireCapability } from '../catalog/table-traits.ts'
import { bindCondition, contextOf } from '../ddl/context.ts'
import { isRestoring } from '../ddl/table/pending-key.ts'
import { runChecks } from '../execute/constraints/checks.ts'
import { closeTransitions } from '../execute/constraints/transition-tables.ts'
import type { TableTriggers } from '../execute/constraints/triggers.ts'
import { type Eval, Execution, suspended } from '../execute/execution.ts'
import { oncePerRow, type RowEval } from '../execute/journal.ts'
import { PartitionRouter } from '../execute/modify/partition-router.ts'
import { PartitionTargets } from '../execute/modify/partition-targets.ts'
import type { RowWriter } from '../execute/modify/row-writer.ts'
import { Progress } from '../execute/progress.ts'
import { type SequenceValue, speculationOf } from '../execute/speculation.ts'
import { checkedInput } from '../execute/user-calls.ts'
import { compile } from '../plan/expressions/compile.ts'
import { compileDefault, standaloneWriter } from '../plan/modify/plan-modify.ts'
import { keyCompiler } from '../plan/paths/partition-key.ts'
import { denied } from '../plan/query-privileges.ts'
import type { Planning, StatementContext, StatementLifecycle } from '../session/contexts.ts'
import { rebuildWait } from '../session/transaction/outdated-keys.ts'
import { lockTable } from '../session/transaction/table-locks.ts'
import type { Portal, RowSink } from '../session-api.ts'
import { bpcharOid, textOid, varcharOid } from '../types/oids.ts'
import { TextType } from '../types/string/text.ts'
import type { Type, Value } from '../types/type.ts'
import { BinaryReader } from './binary-reader.ts'
import { CopyWriter, decodeSlices, hasBeforeTriggers, readColumns } from './copy-writer.ts'
import { CsvReader } from './csv-reader.ts'
import {
  type CopyOptions,
  checkForcedColumns,
  maxRecordBytes,
  type RecordReader,
  recordTooLong,
  TextReader,
} from './format.ts'
import { StrayLineEnd } from './line-ends.ts'
import { type CellParser, cellParser } from './plain-cells.ts'
import { carriesExpiry, parseExpiry } from './row-expiry.ts'

const passesAsciiOn: ReadonlySet<number> = new Set([textOid, varcharOid, bpcharOid])

interface Cells {
  readonly values: (string | null)[] | undefined
  readonly binary: (Value | null)[] | undefined
}

export class CopyIn implements Portal {
  readonly fields = undefined
  readonly copy: Portal['copy']
  tag = ''
  readonly #session: StatementContext & StatementLifecycle
  readonly #node: CopyStmt
  readonly #options: CopyOptions
  readonly #last: boolean
  /** See `BindContext.replicated`. It replaces the statement's table name. */
  readonly #replicated: number | undefined
  #columns: readonly Column[]
  #relation: RelationDescriptor
  #reader: RecordReader | undefined
  /** The reader, when records may be taken without unescaping. */
  #plain: RecordReader | undefined
  #cellParsers: readonly (CellParser | undefined)[] = []
  /** Of columns whose text goes into the row as it stands. */
  #isSliced: readonly boolean[] = []
  #binary: BinaryReader | undefined
  #state: 'new' | 'reading' | 'ending' | 'checking' | 'committing' = 'new'
  #writer!: RowWriter
  /** Of a partitioned table: each row has the writer of the partition that it goes to. */
  #parts: PartitionTargets<RowWriter> | undefined
  #x!: Execution
  /** The triggers of the table that was named. */
  #begun: TableTriggers | undefined
  #types: readonly Type[] = []
  #defaults: readonly (Eval | undefined)[] = []
  #where: RowEval | undefined
  #inputSuspends = false
  #running: Generator<Step, void, void> | undefined
  #locking: Generator<Step, void, void> | undefined
  #checks: Generator<Step, void, void> | undefined
  #timer: Timer | undefined
  #progress!: Progress
  #headerDone = false
  #rows!: CopyWriter

  constructor(
    session: StatementContext & StatementLifecycle,
    node: CopyStmt,
    options: CopyOptions,
    last: boolean,
    replicated?: number,
  ) {
    this.#replicated = replicated
    this.#session = session
    this.#node = node
    this.#options = options
    this.#last = last
    const context = contextOf(session)
    this.#relation = this.#lookUp()
    refuseForeignTemporary(context.names, this.#relation)
    if (this.#relation.relkind !== 'r')
      throw new DbError(
        'wrong_object_type',
        `cannot copy to ${this.#relation.relkind === 'v' ? 'view' : 'relation'} "${this.#relation.name}"`,
      )
    if (this.#relation.oid < 16384)
      throw new DbError('insufficient_privilege', `permission denied for table ${this.#relation.name}`)
    this.#columns = columnsOf(session, this.#relation, node)
    this.#requireRight()
    // Before the client is asked for data.
    checkForcedColumns(
      options,
      this.#columns.map((c) => c.name),
      this.#relation,
    )
    if (node.whereClause) bindCondition(context, this.#relation, node.whereClause, 'copy', 'WHERE')
    this.#openReader()
    session.requireWritable('COPY FROM', this.#relation)
    requireCapability(this.#relation, 'insert', 'COPY FROM')
    this.copy = { direction: 'in', binary: options.format === 'binary', columns: this.#columns.length }
  }

  #lookUp(): RelationDescriptor {
    if (this.#replicated !== undefined) return this.#session.catalog.relationOf(this.#replicated)
    return lookUpRelation(contextOf(this.#session), this.#node.relation!)
  }

  #requireRight(): void {
    if (this.#replicated !== undefined) return
    const { rights } = this.#session
    if (!this.#columns.every((c) => rights.mayWithColumn(this.#relation, c.number, 'a'))) throw denied(this.#relation)
    if (isSecured(rights, this.#relation))
      throw new DbError('feature_not_supported', 'COPY FROM not supported with row-level security', {
        hint: 'Use INSERT statements instead.',
      })
  }

  /** Locks the written tables, except default partitions, and the tables that they reference. Repeats if a wait admitted DDL. */
  *#lockTables(): Generator<Step, void, void> {
    const session = this.#session
    let tables: RelationDescriptor[] = []
    for (let catalog: Catalog | undefined; catalog !== session.catalog;) {
      catalog = session.catalog
      this.#relation = this.#lookUp()
      const isAlwaysLocked = (leaf: RelationDescriptor) => !isUnderDefault(session.catalog, leaf, this.#relation)
      tables = [this.#relation, ...leavesOf(catalog, this.#relation).filter(isAlwaysLocked)]
      const locks = tables.map(({ oid }) => ({ key: String(oid), mode: rowExclusive }))
      for (let wait = rebuildWait(session, locks); wait; wait = rebuildWait(session, locks)) {
        session.blocker = wait
        yield WAIT
      }
      for (const { oid, constraints } of tables) {
        yield* lockTable(session, oid, rowExclusive)
        for (const { foreign } of constraints) if (foreign) yield* lockTable(session, foreign.table, rowShare)
      }
    }
    // A regional partition is relied on once a row reaches it.
    for (const one of tables) if (one === this.#relation || !isRegional(session.catalog, one)) session.relyOn(one.oid)
  }

  #begin(): Step {
    const session = this.#session
    const tx = session.transaction()
    session.requireWritable('COPY FROM', this.#relation)
    this.#timer ??= session.timeout.start()
    this.#locking ??= this.#lockTables()
    if (!this.#locking.next().done) return WAIT
    session.startStatement()
    this.#columns = columnsOf(session, this.#relation, this.#node)
    this.#requireRight()
    const context = session.bindContext('', new ParameterTypes([], false))
    const builder = session.planBuilder({ ...context, replicated: this.#replicated })
    const { writer, scope } = standaloneWriter(builder, this.#relation)
    const { access } = writer.options
    const given = new Set(this.#columns.map((c) => c.number))
    this.#defaults = this.#relation.columns.map((c) =>
      given.has(c.number) ? undefined : compileDefault(scope, access, c.number)?.eval,
    )
    if (this.#node.whereClause)
      this.#where = oncePerRow(
        compile(scope, bindCondition(contextOf(session), this.#relation, this.#node.whereClause, 'copy', 'WHERE')),
      )
    this.#inputSuspends = this.#columns.some((c) => inputSuspends(builder.context, c.type))
    this.#types = this.#columns.map((c) => session.types.types.type(c.type))
    this.#writer = writer
    this.#cellParsers = this.#columns.map((c) => cellParser(c, this.#options.null))
    this.#x = new Execution(builder.registers, [], tx, session)
    this.#x.slowDown(builder.pace)
    builder.running = this.#x
    this.#progress = new Progress(tx, 'copy', 'COPY FROM', this.#relation.oid)
    this.#openReader()
    this.#isSliced = this.#passedOn()
    if (this.#relation.partitioning !== undefined) {
      const leaves = leavesOf(session.catalog, this.#relation)
      const made = leaves.map((leaf) => [leaf.oid, standaloneWriter(builder, leaf).writer] as const)
      const router = new PartitionRouter(session.catalog, this.#relation, session.types, keyCompiler(builder))
      this.#parts = new PartitionTargets({
        catalog: session.catalog,
        router,
        planned: new Map(made),
        replicated: this.#replicated,
        late: (_x, late) => late,
      })
    }
    this.#begun = writer.options.triggers
    this.#rows = new CopyWriter(this.#x, writer, this.#progress, this.#locate.bind(this), builder.callsVolatileRoutine)
    this.#running = this.#rows.begin()
    this.#state = 'reading'
    return END
  }

  get #takesExpiry(): boolean {
    return carriesExpiry(this.#relation, this.#options) && isRestoring(this.#session)
  }

  #openReader(): void {
    const names = this.#columns.map((c) => c.name)
    if (this.#options.format === 'binary') this.#binary = new BinaryReader(this.#types)
    else if (this.#options.format === 'csv') this.#plain = this.#reader = new CsvReader(this.#options, names)
    else {
      const reader = new TextReader(this.#options)
      this.#reader = reader
      if (this.#options.header === false && this.#options.null !== '' && !this.#takesExpiry) this.#plain = reader
    }
  }

  /** Texts that nobody looks at on their way into the row need not become strings. */
  #passedOn(): boolean[] {
    const read = this.#where === undefined ? readColumns(this.#writer) : undefined
    // Any other text for NULL could stand among plain ones.
    if (read === undefined || (this.#options.format !== 'csv' && this.#options.null !== '\\N')) return []
    return this.#columns.map(
      (c, i) => this.#types[i] instanceof TextType && passesAsciiOn.has(c.type) && !read.has(c.number),
    )
  }

  copyIn(chunk: Uint8Array): Step {
    if (this.#state === 'new') {
      const step = this.#begin()
      if (step !== END) {
        this.#hold(chunk)
        return step
      }
    }
    if ((this.#held?.length ?? 0) + chunk.length < this.#wantedBytes) {
      this.#hold(chunk)
      return END
    }
    this.#push(chunk)
    return this.#drain()
  }

  /** Input that the reader has not been given yet, and how much of it is worth another look. */
  #held: ByteWriter | undefined
  #wantedBytes = 0

  #hold(chunk: Uint8Array): void {
    this.#held ??= new ByteWriter()
    this.#held.raw(chunk)
  }

  #push(chunk: Uint8Array): void {
    this.#held?.raw(chunk)
    const bytes = this.#held?.bytes ?? chunk
    this.#held = undefined
    this.#wantedBytes = 0
    this.#progress.bytes += bytes.length
    if (bytes.length > 0) (this.#binary ?? this.#reader!).push(bytes)
  }

  /** Readers copy and search an incomplete record anew with each piece: a long one gets as much again at once. */
  #wantMore(): Step {
    const { unread, line } = this.#binary ?? this.#reader!
    if (unread > maxRecordBytes) throw recordTooLong(`COPY ${this.#relation.name}, line ${line + 1}`)
    if (unread > knobs.longCopyRecordBytes) this.#wantedBytes = Math.min(unread, maxRecordBytes - unread)
    return END
  }

  /** Writes the complete records: END when more data is needed. */
  #drain(): Step {
    // Many chunks arrive in one turn of the event loop, so they share a time slice.
    if (this.#rested) this.#x.startSlice()
    const step = this.#writeRecords()
    this.#rested = step !== END
    return step
  }
  #rested = true

  #writeRecords(): Step {
    const x = this.#x
    const speculation = x.tx.isRemote() ? speculationOf(this.#session) : undefined
    for (;;) {
      const step = this.#running?.next().value
      if (step !== undefined) {
        this.#session.blocker = x.blocker
        return step
      }
      this.#running = undefined
      if (x.tick()) return YIELD
      const sequences = this.#rows.appends || speculation === undefined ? undefined : []
      let values: Value[] | undefined
      let kept = false
      try {
        values = this.#unfinished ??= this.#inputSuspends ? this.#takeChecked() : this.#take()
        if (speculation !== undefined) {
          speculation.sequences = sequences
          speculation.rowsAhead =
            (this.#binary ?? this.#reader!).unread > knobs.prefetchWindowRows ? knobs.prefetchWindowRows : 0
        }
        kept = values !== undefined && this.#finishRow(values)
      } catch (error) {
        if (
          error instanceof DbError &&
          /^2[23]/.test(error.sqlstate) &&
          !this.#rows.isEmpty &&
          !this.#rows.fillsWindows
        ) {
          this.#running = this.#failAfterQueue(error)
          continue
        }
        if (error !== suspended) throw error
        this.#session.blocker = x.blocker
        return x.suspendedStep
      } finally {
        if (speculation !== undefined) {
          speculation.sequences = undefined
          speculation.rowsAhead = 0
        }
      }
      this.#unfinished = undefined
      this.#defaulted = 0
      if (kept) this.#add(values!, sequences)
      else if (values !== undefined) this.#progress.excluded++
      if (values !== undefined) continue
      const rows = this.#rows
      rows.charge()
      if (rows.isEmpty || (this.#state === 'reading' && rows.fillsWindows)) return this.#wantMore()
      this.#running = rows.flush()
    }
  }

  /** The error of a queued row comes first. */
  *#failAfterQueue(error: DbError): Generator<Step, void, void> {
    yield* this.#rows.flush()
    throw error
  }

  #add(values: Value[], sequences: readonly SequenceValue[] | undefined): void {
    const writer = this.#writer
    const record = hasBeforeTriggers(writer) ? this.#record() : ''
    this.#running = this.#rows.add({ values, writer, line: this.#line, record, sequences })
  }

  /** The values of the next complete record. */
  #take(): Value[] | undefined {
    if (this.#plain?.scan()) return this.#readPlain(this.#plain)
    const cells = this.#nextCells()
    return cells === undefined ? undefined : this.#convert(cells)
  }
  #takeChecked(): Value[] | undefined {
    try {
      return checkedInput(this.#x, this, () => this.#take())
    } catch (error) {
      throw error instanceof DbError && !error.where?.startsWith('COPY') ? this.#locate(error, this.#record()) : error
    }
  }
  /** A row with a default or a condition that waits, for the next values of a sequence, say; and how many defaults it has. */
  #unfinished: Value[] | undefined
  #defaulted = 0

  #nextCells(): Cells | undefined {
    if (this.#binary !== undefined) {
      const binary = this.#binary.next(this.#decodeCell)
      return binary === undefined ? undefined : { values: undefined, binary }
    }
    const values = this.#cellsOfText()
    if (values === undefined) return undefined
    if (this.#options.header !== false && !this.#headerDone) {
      this.#headerDone = true
      if (this.#options.header === 'match') this.#matchHeader(values)
      return this.#nextCells()
    }
    return { values, binary: undefined }
  }

  #cellsOfText(): (string | null)[] | undefined {
    try {
      return this.#reader!.next()
    } catch (error) {
      throw error instanceof DbError ? this.#locate(error, error instanceof StrayLineEnd ? '' : this.#record()) : error
    }
  }

  #matchHeader(names: readonly (string | null)[]): void {
    const columns = this.#columns
    const mismatch = (message: string) => this.#locate(new DbError('bad_copy_file_format', message), this.#record())
    if (names.length !== columns.length)
      throw mismatch(`wrong number of fields in header line: got ${names.length}, expected ${columns.length}`)
    const i = columns.findIndex((c, at) => c.name !== names[at])
    if (i < 0) return
    const got = names[i] === null ? `null value ("${this.#options.null}")` : `"${names[i]}"`
    throw mismatch(`column name mismatch in header line field ${i + 1}: got ${got}, expected "${columns[i].name}"`)
  }

  /** The values of a record whose cells stand in the input as they are; most numbers and timestamps need no string. */
  #readPlain(reader: RecordReader): Value[] {
    const columns = this.#columns
    const values: Value[] = new Array(this.#relation.columns.length)
    for (let i = 0; i < values.length; i++) values[i] = null
    if (reader.cells !== columns.length && (columns.length > 0 || this.#reader!.record() !== '')) {
      throw this.#locate(
        new DbError(
          'bad_copy_file_format',
          reader.cells > columns.length
            ? 'extra data after last expected column'
            : `missing data for column "${columns[reader.cells].name}"`,
        ),
        this.#record(),
      )
    }
    const { bytes, starts, ends } = reader
    for (let i = 0; i < columns.length; i++) {
      const c = columns[i]
      const start = starts[i]
      const end = ends[i]
      if (start < 0) {
        values[c.number - 1] = this.#parseCell(i, c, null)
        continue
      }
      const parser = this.#cellParsers[i]
      if (parser !== undefined) {
        const n = parser(bytes, start, end)
        if (!Number.isNaN(n)) {
          values[c.number - 1] = n
          continue
        }
      }
      if (this.#isSliced[i] && (this.#types[i] as TextType).fits(end - start, c.typmod)) {
        values[c.number - 1] = new ValueSlice().set(bytes, start, end)
        continue
      }
      const cell = bytes.toString('latin1', start, end)
      values[c.number - 1] = this.#parseCell(
        i,
        c,
        cell === this.#options.null && reader instanceof TextReader ? null : cell,
      )
    }
    return values
  }

  #parseCell(i: number, c: Column, cell: string | null): Value {
    if (cell === null) return this.#types[i].kind === 'd' ? this.#fitted(c, null) : null
    try {
      return this.#types[i].parse(cell, c.typmod, this.#session.types)
    } catch (error) {
      throw error instanceof DbError ? this.#locate(error, `, column ${c.name}${quoted(cell)}`) : error
    }
  }

  readonly #decodeCell = (i: number, bytes: Buffer, start: number, end: number): Value => {
    try {
      return this.#types[i].decode(bytes, start, end, this.#session.types)
    } catch (error) {
      throw error instanceof DbError ? this.#locate(error, `, column ${this.#columns[i].name}`) : error
    }
  }

  #convert(cells: Cells): Value[] {
    const columns = this.#columns
    const values: Value[] = new Array(this.#relation.columns.length).fill(null)
    if (cells.binary !== undefined)
      for (let i = 0; i < columns.length; i++) values[columns[i].number - 1] = this.#fitted(columns[i], cells.binary[i])
    else this.#parse(cells.values!, values)
    return values
  }

  /** Binary values and NULLs have passed no input function, which heeds lengths, scales and domains. */
  #fitted({ type, typmod, name }: Column, value: Value): Value {
    const { casts } = this.#session
    try {
      return casts.assigned(value, casts.baseOf(type), type, typmod)
    } catch (error) {
      throw error instanceof DbError
        ? this.#locate(error, `, column ${name}${this.#binary ? '' : ': null input'}`)
        : error
    }
  }

  /** Defaults, WHERE, generated columns and constraints. False when WHERE leaves the row out. */
  #finishRow(values: Value[]): boolean {
    const x = this.#x
    this.#session.running = x
    for (; this.#defaulted < this.#defaults.length; this.#defaulted++) {
      const d = this.#defaults[this.#defaulted]
      if (d !== undefined) values[this.#defaulted] = d(x)
    }
    if (this.#where !== undefined) {
      this.#writer.load(x, values)
      if (this.#where(x, values) !== true) return false
    }
    if (this.#parts !== undefined) this.#writer = this.#parts.of(x, values)!
    // Triggers come before constraints.
    if (!hasBeforeTriggers(this.#writer)) this.#complete(values)
    return true
  }

  #complete(values: Value[]): void {
    try {
      this.#writer.complete(this.#x, values)
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      // Once more, for an error that shows the row.
      if (!decodeSlices(values)) throw this.#locate(error, this.#record())
      this.#complete(values)
    }
  }

  #parse(cells: readonly (string | null)[], values: Value[]): void {
    const columns = this.#columns
    const expiry = cells.length === columns.length + 1 && this.#takesExpiry ? parseExpiry(cells.at(-1)!) : undefined
    if (expiry !== undefined) values[this.#relation.columns.length] = expiry
    else if (cells.length > columns.length && (columns.length > 0 || this.#reader!.record() !== ''))
      throw this.#locate(new DbError('bad_copy_file_format', 'extra data after last expected column'), this.#record())
    if (cells.length < columns.length)
      throw this.#locate(
        new DbError('bad_copy_file_format', `missing data for column "${columns[cells.length].name}"`),
        this.#record(),
      )
    for (let i = 0; i < columns.length; i++) {
      const cell = cells[i]
      const c = columns[i]
      values[c.number - 1] = this.#parseCell(i, c, cell)
    }
  }

  /** The record at hand, for the context of an error; binary ones have no text. */
  #record(): string {
    return this.#reader === undefined ? '' : quoted(this.#reader.record())
  }

  get #line(): number {
    return (this.#reader ?? this.#binary!).line
  }

  #locate(error: DbError, place = '', line = this.#line): DbError {
    error.where = `COPY ${this.#relation.name}, line ${line}${place}`
    return error
  }

  copyDone(): Step {
    if (this.#state === 'new') {
      const step = this.copyIn(new Uint8Array(0))
      if (step !== END) return step
    }
    if (this.#state === 'reading') {
      this.#push(new Uint8Array(0))
      this.#reader?.end()
      this.#state = 'ending'
    }
    return this.#drain()
  }

  copyFail(message: string): void {
    throw new DbError('query_canceled', `COPY from stdin failed: ${message}`, {
      where: `COPY ${this.#relation.name}, line ${(this.#reader?.line ?? 0) + 1}`,
    })
  }

  run(_sink: RowSink): Step {
    if (this.#state === 'new') {
      const step = this.#begin()
      if (step !== END) return step
    }
    if (this.#state === 'reading' || this.#state === 'ending') {
      this.#binary?.finish()
      this.#begun?.finish(this.#x, 'insert')
      this.#state = 'checking'
    }
    if (this.#state === 'checking') {
      this.#checks ??= runChecks(this.#x)
      const { done, value } = this.#checks.next()
      if (!done) return value
      this.#timer?.cancel()
      this.tag = `COPY ${this.#progress.done}`
      this.#state = 'committing'
    }
    if (this.#last && this.#session.block.finishImplicit() === WAIT) return WAIT
    return END
  }

  ready(): Promise<void> {
    return this.#session.ready()
  }
  close(): void {
    if (this.#state !== 'new') {
      this.#progress.end()
      this.#rows.close()
    }
    this.#timer?.cancel()
    this.#checks?.return()
    this.#running?.return()
    if (this.#begun?.keeps) closeTransitions(this.#x)
  }
}

/** Input as the context of an error shows it. */
function quoted(text: string): string {
  return `: "${text.length > 100 ? `${text.slice(0, 100)}...` : text}"`
}

export function columnsOf(session: Planning, relation: RelationDescriptor, node: CopyStmt): Column[] {
  const columns = insertColumns(contextOf(session), relation, node.attlist)
  if (node.attlist === undefined) return columns.filter((c) => c.generated === undefined)
  const generated = columns.find((c) => c.generated !== undefined)
  if (generated !== undefined)
    throw new DbError('invalid_column_reference', `column "${generated.name}" is a generated column`, {
      detail: 'Generated columns cannot be used in COPY.',
    })
  return columns
}
