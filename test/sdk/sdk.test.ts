/** The five SDKs: their packages and examples, a killed node, and lost responses. SDKS=go,rust selects some. */
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { startCuttingProxy } from './cutting-proxy.ts'
import { build, isInstalled, type Language, languages, run, typescript } from './languages.ts'
import { hasPgBouncer, startPgBouncer } from './pgbouncer.ts'
import { checkTransfers, createBank, Scenario } from './scenario.ts'

const chosen = languages.filter(({ name }) => process.env.SDKS?.split(',').includes(name) ?? true)
const installed = chosen.filter(isInstalled)
const built: Language[] = []
const noTokens = '?options=-c%20lattice.commit_tokens%3Doff'

describe('lint, type check and package', { concurrency: 3 }, () => {
  for (const language of chosen) {
    const skip = !installed.includes(language) && `the ${language.name} toolchain is not installed`
    test(language.name, { skip }, async () => {
      await build(language)
      built.push(language)
    })
  }
})

describe('on a cluster of three processes', () => {
  const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-sdk-')))
  const portOf = (node: number) => Number(new URL(cluster.node(node).url).port)
  const addressOf = (node: number) => `127.0.0.1:${portOf(node)}`
  const urlOf = (address: string, database = 'lattice') => `postgres://lattice@${address}/${database}`
  const direct = () => urlOf(addressOf(2))
  before(() => cluster.form(3))
  after(() => cluster.close())

  /** Loses the responses to three INSERTs and three COMMITs, and then three COMMIT requests. */
  async function loseResponses(
    language: Language,
    database: string,
    query = '',
    ...flags: string[]
  ): Promise<Scenario> {
    await createBank(direct(), database)
    using proxy = await startCuttingProxy(portOf(2))
    using scenario = new Scenario(language.name, [
      ...language.command('scenario', urlOf(proxy.address, database) + query),
      ...flags,
    ])
    await scenario.until('a start', () => scenario.facts.includes('ready'))
    for (let round = 0; round < 3; round++) proxy.cuts.push('INSERT 0 1', 'COMMIT')
    await scenario.until('six lost responses', () => proxy.cuts.length === 0)
    proxy.requests.commits = 3
    await scenario.until('three lost requests', () => proxy.requests.commits === 0)
    await scenario.stop()
    assert.deepEqual([...scenario.nodes.keys()], [proxy.address], 'loopback addresses behind a tunnel are ignored')
    await scenario.check(direct(), database)
    return scenario
  }

  test('the examples run', async (t) => {
    for (const language of built) {
      await t.test(language.name, async () => {
        assert.equal(await run(language.command('transfer', direct())), 'balance: 130\n')
      })
    }
  })

  test('they run through PgBouncer', { skip: !hasPgBouncer && 'pgbouncer is not installed' }, async (t) => {
    await using pooler = await startPgBouncer(portOf(2))
    for (const language of built) {
      await t.test(language.name, async () => {
        assert.equal(await run(language.command('transfer', urlOf(pooler.address))), 'balance: 130\n')
      })
    }
  })

  test('a lost commit gets its true outcome', async (t) => {
    for (const language of built) {
      await t.test(language.name, async () => {
        assert.equal((await loseResponses(language, `resolved_${language.name}`)).count('unknown'), 0)
      })
    }
  })

  test('without a token it is reported as unknown and not repeated', async (t) => {
    for (const language of built) {
      await t.test(language.name, async () => {
        assert.ok((await loseResponses(language, `cut_${language.name}`, noTokens)).count('unknown') >= 3)
      })
    }
  })

  test('the checker catches a blind retry and a lost transfer', async () => {
    await assert.rejects(loseResponses(typescript, 'planted', noTokens, '--blind-retry'), /was doubled/)
    assert.throws(() => checkTransfers(new Map([[1, 'committed']]), new Map()), /was lost/)
  })

  test('calls leave a frozen node', { timeout: 300_000 }, async () => {
    for (const { name } of built) await createBank(direct(), `freeze_${name}`)
    using running = new DisposableStack()
    const scenarios = built.map(({ name, command }) =>
      running.use(new Scenario(name, command('scenario', urlOf(addressOf(2), `freeze_${name}`)))),
    )
    for (const s of scenarios) await s.until('load on node 3', () => (s.nodes.get(addressOf(3))?.requests ?? 0) >= 20)
    process.kill(cluster.node(3).pid, 'SIGSTOP')
    running.defer(() => void process.kill(cluster.node(3).pid, 'SIGCONT'))
    const due = scenarios.map((s) => s.count('committed') + 30)
    for (const [i, s] of scenarios.entries()) await s.until('commits without it', () => s.count('committed') > due[i])
    // A scenario ends only when all its calls have.
    await Promise.all(scenarios.map((s) => s.stop()))
    for (const s of scenarios) {
      assert.equal(s.count('unknown'), 0, s.name)
      await s.check(direct(), `freeze_${s.name}`)
    }
  })

  test('transfers ride out the kill of the only seed', async (t) => {
    await cluster.replicated(3)
    const victim = await cluster.leader(2)
    const seed = addressOf(victim)
    const addresses = [1, 2, 3].map(addressOf)
    for (const { name } of built) await createBank(direct(), `kill_${name}`)
    using running = new DisposableStack()
    const scenarios = built.map(({ name, command }) =>
      running.use(new Scenario(name, command('scenario', urlOf(seed, `kill_${name}`)))),
    )
    const all = (what: string, condition: (s: Scenario) => () => boolean) =>
      Promise.all(scenarios.map((s) => s.until(what, condition(s))))
    const requests = (s: Scenario, address: string) => s.nodes.get(address)?.requests ?? 0

    await all('15 % of the load on each node', (s) => () => {
      const counts = addresses.map((address) => requests(s, address))
      return Math.min(...counts) >= Math.max(20, 0.15 * counts.reduce((a, b) => a + b))
    })
    for (const s of scenarios) s.opened.clear()
    await cluster.node(victim).end('SIGKILL')
    await all('commits without the node, and an open breaker', (s) => {
      const before = s.count('committed')
      return () => s.opened.has(seed) && s.count('committed') > before + 30
    })
    await cluster.start(victim)
    await all('a closed breaker, and load on the restarted node', (s) => {
      const before = requests(s, seed)
      return () => s.nodes.get(seed)?.breaker === 'closed' && requests(s, seed) > before + 10
    })
    await Promise.all(scenarios.map((s) => s.stop()))
    for (const s of scenarios) {
      await t.test(s.name, (language) => {
        const spread = addresses.map((address) => requests(s, address)).join(' / ')
        language.diagnostic(`${s.count('committed')} committed, ${s.count('unknown')} unknown, requests ${spread}`)
        assert.equal(s.count('unknown'), 0)
        return s.check(direct(), `kill_${s.name}`)
      })
    }
  })
})
