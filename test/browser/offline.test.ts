/** The offline client in Chromium, with IndexedDB and two tabs. */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { BrowserContext, Page } from 'playwright-core'
import { open } from '../../src/client/index.ts'
import { deskHandler, deskSchema } from '../clients/devices/desk.ts'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { until } from '../wait.ts'
import { launch, launchProfile, withoutChromium } from './chromium.ts'
import { serveDesk } from './offline-site.ts'

const patienceMs = 120_000
const tickets = `insert into membership values ('ada', 1), ('bob', 1);
  insert into ticket (id, owner) values ('a1', 'ada'), ('a2', 'ada'), ('a3', 'ada'), ('b1', 'bob')`

async function twoTabs(context: BrowserContext, url: string): Promise<Page[]> {
  context.setDefaultTimeout(patienceMs)
  const tabs = [await context.newPage(), await context.newPage()]
  for (const tab of tabs) await tab.goto(url)
  return tabs
}

async function allShow(tabs: readonly Page[], title: string): Promise<void> {
  for (const tab of tabs) await until(title, patienceMs, async () => assert.equal(await tab.title(), title) ?? true)
}

const mark = (tab: Page, id: string, token: string) =>
  tab.evaluate(`client.mutate('mark', ${JSON.stringify({ id, token })})`)

test('offline edits of two tabs survive a restart, and apply once on a cluster that loses a node', {
  skip: withoutChromium,
}, async () => {
  await using cleanup = new AsyncDisposableStack()
  const { path } = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'lattice-offline-')))
  const cluster = cleanup.adopt(new ProcessCluster(join(path, 'cluster')), (made) => made.close())
  await cluster.form(3)
  const leader = await cluster.leader(1)
  const followers = [1, 2, 3]
    .filter((number) => number !== leader)
    .map((number) => `127.0.0.1:${cluster.node(number).pgPort}`)
  const admin = cleanup.use(await open(`postgres://lattice@${followers[1]}/lattice`))
  await admin.script(
    `${deskSchema}; ${tickets}; create role app login noinherit in role agent; grant create on database lattice to app`,
  )
  // The application has no privilege of its own on the tables, and its node holds no lease.
  const db = cleanup.use(await open(`postgres://app@${followers[0]}/lattice`))
  const live = deskHandler(db)
  cleanup.defer(live.close)
  const site = cleanup.use(await serveDesk(live))

  const first = cleanup.use(await launchProfile(join(path, 'profile')))
  let tabs = await twoTabs(first, site.url)
  await allShow(tabs, 'live,a1:,a2:,a3:')
  await until('one stream', patienceMs, () => site.requests === 1)
  site.isReachable = false
  await first.setOffline(true)
  const tokens = Array.from({ length: 40 }, (_, i) => `t${i}`)
  await mark(tabs[0], 'a2', 'bad')
  await mark(tabs[1], 'a3', 'revoked')
  for (const [i, token] of tokens.entries()) await mark(tabs[i % 2], 'a1', token)
  const edited = `offline,a1:${tokens.join(' ')},a2:bad,a3:revoked`
  await allShow(tabs, edited)
  assert.equal(await tabs[0].innerText('main'), '42 unsent')
  await first.close()
  await admin.sql`update ticket set owner = 'bob' where id = 'a3'`

  // The lock holds the queue at its tenth effect, until the node is dead.
  await admin.script(`create function hold() returns trigger language plpgsql as $$ begin
      if new.token = 't10' then perform pg_advisory_xact_lock(1); end if; return new; end $$;
    create trigger hold before insert on effect for each row execute function hold()`)
  const holder = await admin.begin()
  await holder.sql`select pg_advisory_xact_lock(1)`
  tabs = await twoTabs(cleanup.use(await launchProfile(join(path, 'profile'))), site.url)
  await allShow(tabs, edited)
  site.isReachable = true
  await tabs[0].evaluate('client.reconnect()')
  await until('ten effects', patienceMs, async () => (await admin.sql`select from effect`).length === 10)
  await cluster.node(leader).end('SIGKILL')
  await holder.rollback().catch(() => {})
  await allShow(tabs, `live,a1:${tokens.join(' ')},a2:`)
  for (const tab of tabs)
    assert.deepEqual(
      await tab.evaluate('client.settled().then((all) => all.map(({ code, args }) => [args.token, code]))'),
      [
        ['bad', 'constraint_violation'],
        ['revoked', 'no_row_changed'],
      ],
    )
  assert.deepEqual((await admin.sql`select token from effect order by seq`).flatMap(Object.values), tokens)
})

test('a tab takes over from a closed one, reports a full or evicted storage, and signs all tabs out', {
  skip: withoutChromium,
}, async () => {
  await using cleanup = new AsyncDisposableStack()
  const db = cleanup.use(await open(':memory:'))
  await db.script(`${deskSchema}; ${tickets}; delete from ticket where id > 'a1'`)
  const live = deskHandler(db)
  cleanup.defer(live.close)
  const site = cleanup.use(await serveDesk(live))
  const context = await cleanup.use(await launch()).newContext()
  const [tab, leader] = await twoTabs(context, site.url)
  await allShow([tab, leader], 'live,a1:')
  await leader.close()
  await db.sql`update ticket set marks = 'alone '`
  await allShow([tab], 'live,a1:alone')

  const devTools = await context.newCDPSession(tab)
  const origin = site.url.slice(0, -1)
  const hasError = (page: Page, code: string) =>
    until(code, patienceMs, async () => (await page.evaluate('client.device.get().error?.code')) === code)
  const evict = () => devTools.send('Storage.clearDataForOrigin', { origin, storageTypes: 'indexeddb' })
  // An eviction may interrupt the writes that follow an edit.
  const kept = Array.from({ length: 8 }, (_, i) => `kept${i}`)
  for (const token of kept) {
    site.isReachable = false
    await mark(tab, 'a1', token)
    await evict()
    await hasError(tab, 'storage_evicted')
    site.isReachable = true
    await tab.evaluate('client.dismiss().then(() => client.reconnect()).then(() => client.settled())')
  }
  await allShow([tab], `live,a1:alone ${kept.join(' ')}`)
  await tab.goto(`${site.url}?idle`)
  await evict()
  await devTools.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: 100_000 })
  await tab.goto(site.url)
  await hasError(tab, 'storage_evicted')
  const large = `client.mutate('mark', { id: 'a1', token: Array.from({ length: 25_000 }, Math.random).join('') }).catch(({ code }) => code)`
  assert.equal(await tab.evaluate(large), 'storage_full')
  await devTools.send('Storage.overrideQuotaForOrigin', { origin })

  const tabs = [tab, ...(await twoTabs(context, site.url))]
  await allShow(tabs, `live,a1:alone ${kept.join(' ')}`)
  await tab.evaluate('client.signOut()')
  await allShow(tabs, 'error')
  const stored = await tab.evaluate(`indexedDB.databases().then(([{ name }]) => new Promise((resolve) => {
    indexedDB.open(name).onsuccess = ({ target }) => {
      target.result.transaction('values').objectStore('values').getAll().onsuccess = ({ target }) => resolve(JSON.stringify(target.result))
    }
  }))`)
  assert.doesNotMatch(String(stored), /alone|owner/)
})
