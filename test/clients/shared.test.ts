/** `open(path, { shared: true })`: several processes on one directory. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { createPool } from '../../src/client/pg.ts'
import { SimRandom } from '../../src/testing/sim-random.ts'
import { releaseTest } from '../scale.ts'
import { until } from '../wait.ts'
import { Programs } from './programs.ts'

/** Runs until it receives a message. */
const owner = `const db = await open('data', { shared: true })
  await db.query('create table t (x int primary key)')
  process.once('message', () => {}).send('ready')`

test('when the owner is killed, a transaction fails, and settings, pools and live queries go on', async () => {
  await using programs = new Programs()
  const first = programs.start(owner)
  await once(first, 'message')
  await assert.rejects(open(programs.data), { code: 'lock_file_exists', hint: /\{ shared: true \}/ })
  await assert.rejects(open(programs.data, { shared: 'yes' as never }), /must be true or false/)
  await assert.rejects(open(programs.data, { shared: true, user: 'nobody' }), /role "nobody" does not exist/)
  await using db = await open(programs.data, { shared: true })
  await assert.rejects(db.fork(), /another process owns/)
  const pool = createPool(db)
  await pool.query('insert into t values (1)')
  await db.query("set app.next = '3'")
  const [live, tx] = [db.live('select x from t order by x'), await db.begin()]
  await Promise.all([live.next(), tx.query('insert into t values (2)'), db.query('select')])
  await programs.kill(first)
  await db.query("insert into t values (current_setting('app.next')::int)")
  await assert.rejects(tx.commit(), { code: 'connection_failure' })
  assert.deepEqual((await live.next()).value.changes, [{ type: 'insert', new: { x: 3 } }])
  assert.deepEqual((await pool.query('select sum(x)::int from t')).rows, [{ sum: 4 }])
  const attached = `const db = await open('data', { shared: true })
    await (await createPool(db)).query('select pg_sleep(0.05)')
    console.log((await db.query('table t')).rowCount)`
  assert.equal(await programs.run(attached), '2')
})

test('an idle owner exits without failing a statement of another process', async () => {
  await using programs = new Programs()
  const first = programs.start(owner)
  await once(first, 'message')
  await using db = await open(programs.data, { shared: true })
  let count = 0
  const write = async (): Promise<void> => {
    while (first.exitCode === null) {
      if (count === 20) first.send('exit')
      await db.sql`insert into t select ${count++} from pg_sleep(0.002)`
    }
  }
  await Promise.all([write(), write(), write()])
  assert.deepEqual([first.exitCode, await db.sql`select count(*) from t`], [0, [{ count }]])
})

test('workers of node:cluster exclude each other, also on a long path', async () => {
  await using programs = new Programs()
  const output = await programs.run(`import cluster from 'node:cluster'
    import { once } from 'node:events'
    import { lockDirectory } from '${new URL('../../src/io/node/disk/directory-lock.ts', import.meta.url)}'
    const path = process.cwd() + '/deep'.repeat(30)
    fs.mkdirSync(path, { recursive: true })
    if (cluster.isWorker) process.send(await lockDirectory(path).then(() => 'held', ({ code }) => code))
    else {
      for (let i = 0; i < 2; i++) console.log((await once(cluster.fork(), 'message'))[0])
      process.exit()
    }`)
  assert.equal(output, 'held\nlock_file_exists')
})

test('four processes write while their owners are killed: no write is lost, and there is one owner', () =>
  killOwners(2))
releaseTest('the same with 50 kills', () => killOwners(50))

async function killOwners(times: number): Promise<void> {
  const seed = process.env.SEED ?? '1'
  const random = new SimRandom(seed)
  await using programs = new Programs()
  const setup = await open(programs.data)
  await setup.script('create table counter as select 0 as n; create table entry (n int primary key, token text unique)')
  await setup.close()
  const writer = `import { holdsDirectory } from '${new URL('../../src/io/node/disk/directory-lock.ts', import.meta.url)}'
    const db = await open('data', { shared: true })
    const text = 'with c as (update counter set n = n + 1 returning n) insert into entry select n, $1 from c returning n'
    for (let i = 0; ; i++) {
      const token = process.pid + ' ' + i
      try {
        const { rows } = await (i % 2 ? db.query(text, [token]) : db.transaction((tx) => tx.query(text, [token])))
        process.send({ n: rows[0].n, token, owns: holdsDirectory('data') })
      } catch (error) {
        if (error.code !== 'statement_completion_unknown') process.send({ error: error.stack })
      }
    }`
  const acknowledged: { n: number; token: string }[] = []
  const [owners, writing] = [new Set<ChildProcess>(), new Set<ChildProcess>()]
  const errors: string[] = []
  const start = (): void => {
    const child = programs.start(writer)
    child.stderr!.on('data', (text) => /Error/.test(text) && errors.push(String(text)))
    child.on('exit', (status) => child.killed || errors.push(`a writer ended with ${status}`))
    child.on('message', ({ n, token, owns, error }) => {
      if (error !== undefined) return errors.push(error)
      acknowledged.push({ n, token })
      if (!child.killed) writing.add(child)
      if (owns && !child.killed) owners.add(child)
    })
  }
  for (let i = 0; i < 3; i++) start()
  for (let kills = times; kills > 0; kills--) {
    start()
    const wanted = acknowledged.length + random.below(100)
    await until('four writers', 120_000, () => errors[0] ?? (writing.size === 4 && acknowledged.length > wanted))
    assert.deepEqual([errors, owners.size], [[], 1], `SEED=${seed}`)
    const [victim] = owners
    await programs.kill(victim)
    owners.delete(victim)
    writing.clear()
  }
  await until('the last takeover', 120_000, () => writing.size === 3)
  await Promise.all([...writing].map((child) => programs.kill(child)))
  await using db = await open(programs.data)
  const stored = new Map((await db.sql`table entry`).map(({ n, token }) => [n, token]))
  // Two owners would hand out one number twice.
  const lost = acknowledged.filter(({ n, token }) => stored.get(n) !== token)
  assert.deepEqual([lost, errors, await db.sql`table counter`], [[], [], [{ n: stored.size }]], `SEED=${seed}`)
}
