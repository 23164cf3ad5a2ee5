/**
 * Disks and directories that refuse, and clients that may not: a full file system, one that is read-only, a directory
 * in use, another format, wrong passwords, silence instead of a password. Mounting needs root; what needs it is skipped
 * without.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { connect as connectTcp } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import pg from 'pg'
import { type NodeProcess, startNode } from '../cluster/node-process.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-disk-'))
const mounts: string[] = []
const nodes: NodeProcess[] = []

after(async () => {
  for (const node of nodes) await node.end('SIGKILL')
  for (const path of mounts) spawnSync('umount', [path])
  rmSync(directory, { recursive: true, force: true })
})

function mount(name: string, options: string): string | undefined {
  const path = join(directory, name)
  mkdirSync(path)
  if (spawnSync('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', path]).status !== 0) return undefined
  mounts.push(path)
  return path
}

async function start(data: string, args: readonly string[] = []): Promise<NodeProcess> {
  const node = await startNode(data, { args })
  nodes.push(node)
  return node
}

async function connect(node: NodeProcess, options: pg.ClientConfig = {}): Promise<pg.Client> {
  const { user = 'lattice', ...rest } = options
  const client = new pg.Client({ host: '127.0.0.1', port: node.pgPort, user, database: 'lattice', ...rest })
  client.on('error', () => {})
  await client.connect()
  return client
}

const failure = (data: string) =>
  startNode(data).then(
    async (node) => {
      await node.end('SIGKILL')
      return 'it started'
    },
    (error: Error) => error.message,
  )

test('a full disk: writes fail with 53100, reads go on, and with room again writes too', {
  timeout: 240_000,
}, async (t) => {
  const path = mount('full', 'size=96m')
  if (path === undefined) {
    t.skip('tmpfs: mounting needs root')
    return
  }
  const node = await start(join(path, 'data'))
  const client = await connect(node)
  const other = await connect(node)
  await client.query('create table t (n int primary key, filler text)')
  let told = 0
  let code = ''
  while (code === '' && told < 20_000) {
    try {
      await client.query(
        "insert into t select $1, string_agg(md5((i + $1)::text), '') from generate_series(1, 4000) i",
        [told],
      )
      told++
    } catch (error) {
      code = (error as { code: string }).code ?? (error as Error).message
    }
  }
  assert.equal(code, '53100', node.log().slice(-2000))
  const { rows } = await other.query('select count(*)::int as n from t')
  assert.ok(rows[0].n === told || rows[0].n === told + 1, `${told} acknowledged, ${rows[0].n} there`)
  assert.equal(spawnSync('mount', ['-o', 'remount,size=512m', path]).status, 0)
  // The log or a flush may find the room a moment later.
  for (let tries = 0; ; tries++) {
    const outcome = await other.query('insert into t values (-1, null)').then(
      () => 'done',
      (error) => error.code,
    )
    if (outcome === 'done') break
    assert.equal(outcome, '53100', node.log().slice(-3000))
    assert.ok(tries < 100_000)
  }
  await client.end()
  await other.end()
  await node.end('SIGKILL')
  const again = await start(join(path, 'data'))
  const last = await connect(again)
  const found = (await last.query('select count(*)::int as n from t where n >= 0')).rows[0].n
  assert.ok(found === told || found === told + 1, `${told} acknowledged, ${found} there after a kill`)
  await last.end()
  await again.end()
})

test('a node starts on a full disk: reads go on, deletions with a little room, rows are refused until there is more', {
  timeout: 240_000,
}, async (t) => {
  const path = mount('start', 'size=112m')
  if (path === undefined) {
    t.skip('tmpfs: mounting needs root')
    return
  }
  const data = join(path, 'data')
  const codeOf = (outcome: Promise<unknown>) =>
    outcome.then(
      () => 'done',
      (error) => error.code as string,
    )
  const first = await start(data)
  const client = await connect(first)
  await client.query('create table kept (n int primary key)')
  await client.query('insert into kept values (1), (2)')
  await client.query('create table much (n int, filler text)')
  // Room is kept back a moment after a directory was made.
  const ballast = join(data, 'BALLAST')
  while ((statSync(ballast, { throwIfNoEntry: false })?.size ?? 0) < 512 << 10) await client.query('select 1')
  const more = `insert into much select i, string_agg(md5(i || '/' || j), '')
    from generate_series(1, 200) i, generate_series(1, 320) j group by i`
  while ((await codeOf(client.query(more))) === 'done');
  await client.end()
  await first.end('SIGKILL')
  // Others take what is left.
  const others = join(path, 'others')
  spawnSync('dd', ['if=/dev/zero', `of=${others}`, 'bs=4k'])
  for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
    const node = await start(data)
    const db = await connect(node)
    assert.deepEqual((await db.query('select n from kept')).rows, [{ n: 1 }, { n: 2 }])
    assert.equal(await codeOf(db.query('insert into kept values (3)')), '53100', node.log().slice(-2000))
    await db.end()
    await node.end(signal)
  }
  const node = await start(data)
  const db = await connect(node)
  // A little room is enough for what makes more; without any it depends on how much of its segment the log has used.
  rmSync(others)
  while ((await codeOf(db.query('delete from kept where n = 1'))) === '53100');
  assert.equal(await codeOf(db.query('drop table much')), 'done')
  assert.equal(spawnSync('mount', ['-o', 'remount,size=512m', path]).status, 0)
  while ((await codeOf(db.query('insert into kept values (3)'))) === '53100');
  assert.deepEqual((await db.query('select n from kept')).rows, [{ n: 2 }, { n: 3 }])
  await db.end()
  await node.end()
})

test('a directory that cannot be used keeps a node from starting, with the reason', { timeout: 240_000 }, async () => {
  const held = join(directory, 'held')
  const holder = await start(held)
  assert.match(await failure(held), /ended with 1: .*(in use|another process|lock)/s)
  await holder.end()
  writeFileSync(join(held, 'FORMAT'), 'latticedb data format 0\n')
  assert.match(await failure(held), /ended with 1: .*has format 0, not format 4/s)
  const readOnly = mount('read-only', 'ro,size=1m')
  if (readOnly !== undefined) assert.match(await failure(join(readOnly, 'data')), /ended with 1: .*(read-only|EROFS)/s)
  writeFileSync(join(directory, 'file'), '')
  assert.match(await failure(join(directory, 'file')), /ended with 1: .*(EEXIST|ENOTDIR|not a directory)/s)
})

test('a disk that turns read-only stops the node, with the reason; what was acknowledged is there afterwards', {
  timeout: 240_000,
}, async (t) => {
  const [image, path] = [join(directory, 'image'), join(directory, 'failing')]
  const run = (program: string, ...args: string[]) => spawnSync(program, args).status === 0
  mkdirSync(path)
  if (!run('mkfs.ext4', '-q', image, '256m') || !run('mount', '-o', 'loop', image, path))
    return t.skip('tmpfs: mounting needs root')
  mounts.push(path)
  const node = await start(join(path, 'data'))
  const client = await connect(node)
  await client.query('create table t (n int primary key); insert into t values (1)')
  // What the kernel does after an error of the device. Whether mount calls that a success differs between kernels.
  run('mount', '-o', 'remount,abort', path)
  await assert.rejects(client.query('insert into t values (2)'))
  assert.equal(await node.ended, 70)
  assert.match(node.log(), /could not .*failing\/data.*(EROFS|EIO)/)
  assert.ok(run('umount', path) && run('mount', '-o', 'loop', image, path))
  const again = await start(join(path, 'data'))
  assert.deepEqual((await (await connect(again)).query('table t')).rows, [{ n: 1 }])
  await again.end('SIGKILL')
})

test('passwords: wrong, missing, of nobody, and never sent', { timeout: 240_000 }, async () => {
  const config = join(directory, 'config.json')
  const data = join(directory, 'secret')
  const open = await start(data)
  const admin = await connect(open)
  await admin.query("create role alice login password 'right'")
  await admin.end()
  await open.end()
  writeFileSync(config, JSON.stringify({ data, loopbackPasswords: true, limits: { authenticationSeconds: 1 } }))
  const node = await start(data, ['--config', config])
  const codeOf = (options: pg.ClientConfig) =>
    connect(node, options).then(
      async (client) => {
        await client.end()
        return 'in'
      },
      (error) => error.code ?? error.message,
    )
  assert.equal(await codeOf({ user: 'alice', password: 'right' }), 'in')
  assert.equal(await codeOf({ user: 'alice', password: 'wrong' }), '28P01')
  assert.equal(await codeOf({ user: 'alice', password: 'right ' }), '28P01')
  // Nobody learns which users there are.
  assert.equal(await codeOf({ user: 'mallory', password: 'right' }), '28P01')
  assert.equal(await codeOf({ user: 'lattice', password: '' + 'x'.repeat(5000) }), '28P01')
  const silent = await new Promise<boolean>((done) =>
    connectTcp(node.pgPort, '127.0.0.1')
      .on('close', () => done(true))
      .resume(),
  )
  assert.ok(silent, 'who says nothing is shown out')
  assert.equal(await codeOf({ user: 'alice', password: 'right' }), 'in')
  await node.end()
})
