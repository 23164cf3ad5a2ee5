/** A table method defined wholly in this file: append-only tables in memory. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { DbError, END, ROW, type Step } from '../../base/index.ts'
import { EmbeddedChannel } from '../../client/connection/embedded-channel.ts'
import { nodeIo } from '../../io/node/index.ts'
import { openDatabase } from '../../node/index.ts'
import { replicationOf } from '../catalog/table-traits.ts'
import { type Execution, type NodeDescription, Operator } from '../execute/execution.ts'
import { RowWriter, type Writing } from '../execute/modify/row-writer.ts'
import { Filter } from '../execute/operators/basic.ts'
import { LateRegisters } from '../execute/operators/rename.ts'
import { findParticipant, type TransactionParticipant } from '../execute/participant.ts'
import { relationRows } from '../plan/cost/estimate.ts'
import { subset } from '../plan/joins/rel.ts'
import { compileAll } from '../plan/paths/access-path.ts'
import type { ScanRequest } from '../plan/table-planner.ts'
import type { Value } from '../types/type.ts'
import { registerTableMethod } from './table-method.ts'

interface Row {
  readonly table: number
  readonly values: readonly Value[]
}

const committed: Row[] = []

class MemoryWrites implements TransactionParticipant {
  readonly rows: Row[] = []
  savepoint(): number {
    return this.rows.length
  }
  rollbackTo(mark: number): void {
    this.rows.length = mark
  }
  hasWork(): boolean {
    return this.rows.length > 0
  }
  prepare(): Step {
    if (this.rows.some((row) => row.values[0] === 13)) throw new DbError('check_violation', 'prepare rejects 13')
    return END
  }
  commit(): Step {
    committed.push(...this.rows.splice(0))
    return END
  }
  end(): void {
    this.rows.length = 0
  }
}

const pendingRows = (x: Execution): Row[] => findParticipant(x.session, MemoryWrites)!.rows

class MemoryWriter extends RowWriter {
  override get appendable(): boolean {
    return false
  }
  override get locks(): boolean {
    return false
  }
  override *insert(x: Execution, values: readonly Value[]): Writing {
    this.put(x, values)
  }
  override put(x: Execution, values: readonly Value[]): void {
    pendingRows(x).push({ table: this.options.access.descriptor.oid, values: [...values] })
  }
}

function memoryScan({ rel, table, conditions, available }: ScanRequest): Operator {
  const source = rel.scope.source(rel.entry)
  assert(source.kind === 'registers')
  const registers = source.byColumn
  let rows: Row[] = []
  class MemoryScan extends Operator {
    produces(): number[] {
      return [...registers.values()]
    }
    require(): void {}
    open(x: Execution): void {
      rows = [...committed, ...pendingRows(x)].filter((row) => row.table === table.oid)
    }
    next(x: Execution): Step {
      const row = rows.shift()
      if (row === undefined) return END
      for (const [column, register] of registers) x.r[register] = row.values[column - 1] ?? null
      return ROW
    }
    close(): void {}
    describe(): NodeDescription {
      return { name: 'Memory Scan' }
    }
  }
  const scan = new LateRegisters(() => new MemoryScan(), registers)
  const usable = conditions.filter((condition) => subset(condition.rels, new Set([...available, rel])))
  return usable.length === 0 ? scan : new Filter(scan, compileAll(usable))
}

registerTableMethod({
  name: 'memory',
  description: 'is kept in memory',
  capabilities: new Set(['insert']),
  owns: (relation) => replicationOf(relation) === 'memory',
  service: () => ({ participant: () => new MemoryWrites() }),
  acceptsOption: (name) => name === 'label',
  *created(_session, table) {
    if (table.columns.length > 2) throw new DbError('too_many_columns', 'a memory table has at most two columns')
  },
  estimateRows: () => 4321,
  paths(request) {
    const rows = relationRows(request.rel.scope, request.table.oid)
    return [{ rows, cost: rows, startup: 0, ordered: false, build: () => memoryScan(request) }]
  },
  writer: (options) => new MemoryWriter(options),
})

const io = nodeIo({ logLevel: 'error' })
const db = await openDatabase({ io, directory: undefined })
after(async () => {
  await channel.close()
  await db.close()
  await io.stop()
})
const channel = new EmbeddedChannel(io, db.database, 'lattice', 'lattice', '')

const run = (text: string): Promise<unknown> => channel.script(text)
const column = async (text: string): Promise<unknown[]> =>
  (await channel.query(text, [], false)).rows.map((row) => Object.values(row as object)[0])

test('SQL writes, filters, joins and explains a table of a new method', async () => {
  await run(`create table m (n int, s text default 'x') with (replication = memory, label = toy);
    create table c (n int primary key); insert into c values (2), (3); insert into m values (1), (2)`)
  assert.deepEqual(
    committed.map((row) => row.values),
    [
      [1, 'x'],
      [2, 'x'],
    ],
  )
  assert.deepEqual(await column('select n from m where n > 1'), [2])
  assert.deepEqual(await column('select s from c left join m using (n) order by n'), ['x', null])
  assert.match((await column('explain select * from m')).join(), /Memory Scan.*rows=4321/)
})

test('its participant follows savepoints and rollbacks, and can abort a commit', async () => {
  await run('create table p (n int) with (replication = memory); create table q (n int)')
  await run('begin; insert into p values (1); savepoint s; insert into p values (2); rollback to s; commit')
  await run('begin; insert into p values (3); rollback')
  await assert.rejects(run('insert into q values (1); insert into p values (13)'), /prepare rejects 13/)
  assert.deepEqual(await column('select n from p'), [1])
  assert.deepEqual(await column('select n from q'), [])
})

test('features that it does not list are rejected', async () => {
  await run('create table r (n int) with (replication = memory); create table k (n int primary key)')
  for (const text of [
    'update r set n = 1',
    'delete from r',
    'truncate r',
    'select * from r for update',
    'select * from r tablesample system (1)',
    'merge into r using k on true when matched then delete',
    'create index on r (n)',
    'create policy p on r using (true)',
    'alter table r reset (replication)',
    'alter table r rename to s',
    'create table s () inherits (r)',
    'create table s (n int primary key) with (replication = memory)',
    'create table s (n int unique) with (replication = memory)',
    'create table s (n int references k) with (replication = memory)',
    'create temp table s (n int) with (replication = memory)',
    'create table s with (replication = memory) as select 1',
    'create table s (n int) with (replication = unregistered)',
  ])
    await assert.rejects(run(text), { sqlstate: '0A000' }, text)
  await assert.rejects(run('create table s (a int, b int, c int) with (replication = memory)'), /at most two columns/)
  await assert.rejects(run('create table s (n int) with (label = toy)'), /unrecognized parameter/)
})
