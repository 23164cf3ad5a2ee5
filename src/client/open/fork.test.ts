import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Queryable } from '../client.ts'
import { open } from './open.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-fork-'))
after(() => rmSync(directory, { recursive: true }))

const column = async (db: Queryable, text: string) =>
  (await db.query<unknown[]>(text, [], { arrays: true })).rows.flat()
let opened = 0

for (const kind of ['memory', 'directory']) {
  const openSource = () => open(kind === 'memory' ? ':memory:' : join(directory, `data-${++opened}`))

  test(`${kind}: forks and their source do not see each other's changes`, async () => {
    const source = await openSource()
    await source.script(
      "create table t (id serial primary key, v text unique); insert into t (v) values ('a'), ('b'), ('c')",
    )
    const pending = await source.begin()
    await pending.query("insert into t values (100, 'uncommitted')")
    await using first = await source.fork()
    await using second = await source.fork()
    await pending.commit()
    assert.deepEqual(await column(first, "insert into t (v) values ('d') returning id"), [4])
    await first.script("update t set v = 'A' where id = 1; delete from t where id = 2; create table only_first ()")
    assert.deepEqual(await column(source, 'select v from t order by id'), ['a', 'b', 'c', 'uncommitted'])
    await source.query("insert into t (v) values ('e')")
    await using later = await source.fork()
    await source.query('drop table t')
    await source.close()
    await using nested = await first.fork()
    assert.deepEqual(await column(nested, 'select v from t order by id'), ['A', 'c', 'd'])
    assert.deepEqual(await column(second, 'select v from t order by id'), ['a', 'b', 'c'])
    assert.deepEqual(await column(later, 'select v from t order by id'), ['a', 'b', 'c', 'e', 'uncommitted'])
    await assert.rejects(second.query('select from only_first'), { code: 'undefined_table' })
    await assert.rejects(second.query("insert into t (v) values ('a')"), { code: 'unique_violation' })
    await assert.rejects(source.fork(), { code: 'connection_does_not_exist' })
  })

  test(`${kind}: tables of every replication mode are forked`, async () => {
    await using source = await openSource()
    const modes = ['consensus', 'quorum', 'local', 'stream']
    for (const mode of modes) {
      const merge = mode === 'local' ? `, "merge.v" = 'lww'` : ''
      await source.query(`create table t_${mode} (id int primary key, v text) with (replication = ${mode}${merge})`)
      await source.query(`insert into t_${mode} values (1, 'a'), (2, 'b')`)
    }
    await using fork = await source.fork()
    for (const mode of modes) {
      await fork.query(`update t_${mode} set v = 'fork' where id = 1`)
      await source.query(`delete from t_${mode} where id = 2`)
      assert.deepEqual(await column(fork, `select v from t_${mode} order by id`), ['fork', 'b'], mode)
      assert.deepEqual(await column(source, `select v from t_${mode} order by id`), ['a'], mode)
    }
  })

  test(`${kind}: a fork taken during a large commit has all of it or none`, async () => {
    await using source = await openSource()
    await source.query('create table t (id int primary key, v text)')
    let done = false
    const rows = 12_000
    const loading = source.query(`insert into t select i, repeat('x', 200) from generate_series(1, ${rows}) i`)
    void loading.finally(() => (done = true))
    while (!done) {
      await using fork = await source.fork()
      // A later commit would expose the rows of a commit that was copied in part.
      await fork.query("insert into t values (0, '')")
      const [count] = await column(fork, 'select count(*) - 1 from t')
      assert.ok(count === 0 || count === rows, `${count} rows`)
      await new Promise(setImmediate)
    }
  })
}

test("a later fork follows its source's DDL, and not that of an earlier fork", async () => {
  await using source = await open(':memory:')
  await source.script('create table t (a int); insert into t values (1)')
  await using first = await source.fork()
  await first.query('alter table t add column b int default 2')
  await using second = await source.fork()
  await source.query('alter table t add column c int default 3')
  await using third = await source.fork()
  assert.deepEqual(await column(first, 'select * from t'), [1, 2])
  assert.deepEqual(await column(second, 'select * from t'), [1])
  assert.deepEqual(await column(third, 'select * from t'), [1, 3])
})

test('a fork adds no backup to a destination', async () => {
  await using source = await open(':memory:')
  await using fork = await source.fork()
  const destination = mkdtempSync(join(directory, 'backups-'))
  await assert.rejects(fork.backup(destination), /a fork cannot be backed up/)
  assert.deepEqual(readdirSync(destination).sort(), ['.lock', 'repository'])
})
