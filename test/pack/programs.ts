/** Users' programs that exercise the entry points. */

const body = `
  const db = await open('./store')
  await db.query('create table if not exists visit (id int primary key)')
  await db.sql\`insert into visit select count(*) + 1 from visit\`
  await db.query('checkpoint')
  const store = await EventStore.open('numbers', { at: './store', schema: { type: 'integer' } })
  await store.append([1, 2])
  const cluster = await simCluster({ nodes: 3 })
  const text = "select (timestamp '2026-07-01 12:00' at time zone 'Europe/Berlin')::text as t"
  const [{ t }] = (await cluster.connect(2).query(text)).rows
  const [{ n }] = await db.sql\`select count(*) as n from visit\`
  await db.query('create extension if not exists postgis')
  const [{ area }] = await db.sql\`select round(st_area(st_buffer('POINT(180 0)'::geography, 10)))::int as area\`
  console.log(area, n, store.count, t, DbError === same, typeof hooks.useView)
  await cluster[Symbol.asyncDispose]()
  await store.close()
  await db.close()`

/** The output of either program on its `run`th run in a directory. */
export const entriesOutput = (run: number): string => `312 ${run} ${2 * run} 2026-07-01 10:00:00+00 true function\n`

export const esm = `import { open, DbError } from 'latticedb'
  import { EventStore } from 'latticedb/events'
  import * as hooks from 'latticedb/events/react'
  import { simCluster, DbError as same } from 'latticedb/testing'
  ${body}`

export const commonJs = `const { open, DbError } = require('latticedb')
  const { EventStore } = require('latticedb/events')
  const hooks = require('latticedb/events/react')
  const { simCluster, DbError: same } = require('latticedb/testing')
  ;(async () => { ${body} })()`

/** Each expected error proves that the type beside it did not resolve to `any`. */
export const typed = `import { open } from 'latticedb'
  import { EventStore } from 'latticedb/events'
  import { useView } from 'latticedb/events/react'
  import { sim, simCluster } from 'latticedb/testing'
  export async function main(): Promise<number> {
    await using db = await open(':memory:')
    const { rows } = await db.query<{ n: number }>('select 1 as n')
    // @ts-expect-error no such column
    rows[0].m
    await using cluster = await simCluster({ nodes: 5, seed: 42 })
    using cut = cluster.partition([1], [2, 3])
    // @ts-expect-error not a duration
    await cluster.advance('soon')
    // @ts-expect-error no such method
    cluster.connect(1).fly()
    await using store = await EventStore.open('numbers')
    // @ts-expect-error a number
    store.count.length
    // @ts-expect-error not a store
    useView(1)
    return rows[0].n
  }
  export const body: () => Promise<void> = sim({ nodes: 3, seeds: 2 }, async (c) => c.heal())`

export const typedRows = `import type { NodePgDatabase } from 'drizzle-orm/node-postgres'
  import type { Kysely } from 'kysely'
  import type { Client, LiveQuery } from 'latticedb'
  import { createLiveHandler, mutation, sql, withArgs } from 'latticedb/live'
  import { createLiveClient, useLiveQuery } from 'latticedb/live/react'
  import { fileStorage } from 'latticedb/offline/node'
  import * as offline from 'latticedb/offline/react'
  import { collectionOptions } from 'latticedb/offline/tanstack'
  import { z } from 'zod'
  import { todo } from './todos'
  import { createServer } from 'node:http'
  declare const db: Client, orm: NodePgDatabase<{ todo: typeof todo }>, kysely: Kysely<{ t: { at: Date; n: number } }>
  type Same<A, B> = 0 extends 1 & A ? false : [A, B] extends [B, A] ? true : false
  declare function has<Row>(): <Found>(of: LiveQuery<Found> | { rows: readonly Found[] }, same: Same<Found, Row>) => void
  has<{ name: string }>()(db.live(orm.select({ name: todo.title }).from(todo).limit(1)), true)
  has<{ id: number }>()(db.live(orm.query.todo.findFirst({ columns: { id: true } })), true)
  has<{ at: Date }>()(db.live(kysely.selectFrom('t').select('at')), true)
  const live = createLiveHandler(db, {
    authenticate: (request) => ({ id: request.url, role: 'member', team: 7 }),
    queries: {
      all: () => orm.query.todo.findMany({ columns: { done: true } }),
      mine: (user) => sql<{ n: number }>\`select \${user.team} as n\`,
      some: withArgs(z.object({ n: z.number() }), ({ n }, user) => kysely.selectFrom('t').select('at').limit(n + user.team)),
      first: withArgs((input) => Number(input), (n) => kysely.selectFrom('t').select('n').limit(n)),
    },
    mutations: {
      add: mutation(z.object({ n: z.number() }), (tx, { n }, user) => tx.query('', [n + user.team])),
      clear: (tx, user) => tx.query('', [user.team]),
    },
  })
  createServer(live)
  live satisfies (request: Request, context: { params: object }) => Promise<Response>
  const client = createLiveClient<typeof live>('/live')
  has<{ done: boolean }>()(useLiveQuery(client, 'all'), true)
  has<{ n: number }>()(useLiveQuery(client, 'mine'), true)
  has<{ n: number }>()(useLiveQuery(client, 'first', 3), true)
  has<{ at: Date }>()(useLiveQuery(client, 'some', { n: 1 }), true)
  // @ts-expect-error no such query
  useLiveQuery(client, 'none')
  // @ts-expect-error no arguments
  useLiveQuery(client, 'some')
  // @ts-expect-error not a number
  useLiveQuery(client, 'first', '3')
  const device = offline.createOfflineClient<typeof live>('/live', {
    user: 1,
    storage: fileStorage('offline'),
    optimistic: { add: { first: (rows, { n }, limit) => [...rows, { n }].slice(0, limit) } },
  })
  has<{ at: Date }>()(offline.useLiveQuery(device, 'some', { n: 1 }), true)
  for (const refusal of offline.useDevice(device).refusals) if (refusal.name === 'add') refusal.args.n.toFixed()
  collectionOptions(device, 'first', { args: 3, key: 'n', insert: (row) => ['add', row], delete: () => ['clear'] })
  device.mutate('clear')
  // @ts-expect-error not a number
  device.mutate('add', { n: '1' })
  // @ts-expect-error no such mutation
  device.mutate('none')`

export const browser = `import { EventStore } from 'latticedb/events'
  import { useView } from 'latticedb/events/react'
  EventStore.open('numbers', { at: ':memory:', schema: { type: 'integer' } }).then(async (store) => {
    await store.append([1, 2])
    console.log(store.count, typeof useView)
    await store.close()
  })`

/** Live sync with a port that first refuses connections, then resets them. Prints at the second reset. */
export const refusedSync = `import { EventStore } from 'latticedb/events'
  import { createServer } from 'node:net'
  const server = createServer((socket) => {
    socket.resetAndDestroy()
    if (++resets === 2) {
      console.log('retried')
      process.exit(0)
    }
  })
  let resets = 0
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address()
  await new Promise((resolve) => server.close(resolve))
  const store = await EventStore.open('numbers')
  const onStatus = ({ state }) => state !== 'offline' || server.listening || server.listen(port, '127.0.0.1')
  await store.sync('http://127.0.0.1:' + port + '/db/numbers', { live: true, onStatus })`

/** Runs todos.ts in four places. On a cluster, the node of its live query dies after the first write. */
export const everywhere = `import { setTimeout as sleep } from 'node:timers/promises'
  import { open } from 'latticedb'
  import { simCluster } from 'latticedb/testing'
  import { shoppingDay } from './todos.ts'
  const [url, ...pids] = process.argv.slice(2)
  async function run(place, db, kill) {
    const seen = []
    for await (const titles of shoppingDay(db)) {
      if (seen.push(titles) !== 2 || !kill) continue
      const [{ node_id }] = await db.sql\`select node_id from lattice_cluster_activity where query like 'select * from%live_results()'\`
      await kill(node_id)
    }
    console.log(place, JSON.stringify(seen))
  }
  await using directory = await open('./data')
  await run('directory', directory)
  await using fork = await directory.fork()
  await run('fork', fork)
  await using cluster = await simCluster({ nodes: 3 })
  await run('simulated', cluster.connect(), (node) => cluster.crash(node).then(() => cluster.advance('3s')))
  await using real = await open(url)
  await run('real', real, async (node) => {
    process.kill(Number(pids[node - 1]), 'SIGKILL')
    // A statement that is sent to the dying node, or during the election, may fail.
    const isBack = () => real.sql\`select from todo, lattice_nodes where node_id = \${node} and liveness <> 'alive'\`
    while ((await isBack().catch(() => [])).length === 0) await sleep(100)
  })`

export const lookInside = `import { execFile } from 'node:child_process'
  import { readFileSync } from 'node:fs'
  import { promisify } from 'node:util'
  import { open } from 'latticedb'
  const run = async (command, ...args) => (await promisify(execFile)(command, args)).stdout.trim()
  await using db = await open('./data')
  const { url, consoleUrl } = await db.listen()
  const kit = (...args) => run('node', process.argv[2], ...args, '--dialect=postgresql', '--url=' + url)
  await kit('push', '--schema=todos.ts')
  await db.sql\`insert into todo (title) values ('tea')\`
  await kit('pull')
  console.log('pulled', readFileSync('drizzle/schema.ts', 'utf8').includes('done: boolean().default(false).notNull()'))
  console.log('psql', await run('psql', url, '-XAtc', 'select title from todo'))
  console.log('shell', (await run('npx', 'lattice', 'sql', './data', '--format=csv', '-c', 'select title from todo')).slice(6))
  console.log('console', (await fetch(consoleUrl, { headers: { accept: 'text/html' } })).status)`

/** Edits a server module that opens a directory and never closes it. */
export const viteReload = `import { writeFileSync } from 'node:fs'
  import { createRequire } from 'node:module'
  import { resolve } from 'node:path'
  const { createServer } = await import(process.argv[2])
  const vite = await createServer({ logLevel: 'error', server: { middlewareMode: true, ws: false, watch: null } })
  const loaded = []
  for (let version = 1; version <= 3; version++) {
    writeFileSync('db.mjs', \`import { open } from 'latticedb'
      export const db = await open('./data')
      export const { url } = await db.listen()
      await db.script('create table if not exists boot (v int); insert into boot values (\${version})')
      export const [{ count }] = (await db.query('select count(distinct v) from boot')).rows\`)
    vite.moduleGraph.onFileChange(resolve('db.mjs'))
    loaded.push(await vite.ssrLoadModule('/db.mjs'))
  }
  const required = await createRequire(import.meta.url)('../node_modules/latticedb/lib/cjs/client/index.js').open('./data')
  const [{ count }] = await required.sql\`select count(*) from boot\`
  console.log(...loaded.map((module) => module.count), count, loaded[0].url === loaded[2].url)
  for (const db of [required, ...loaded.map((module) => module.db)]) await db.close()
  await vite.close()`
