/**
 * Generated live queries through a generated history, on one node for odd seeds and on three with faults for even ones. A
 * second database runs the history first, and each query directly after every step. Each live result must equal one of those
 * states, in their order, and must reach the newest whenever the writer pauses.
 */
import { type Client, open } from '../../../src/client/index.ts'
import { SimRandom } from '../../../src/testing/sim-random.ts'
import { withFeatureKnobs } from '../../knobs/configurations.ts'
import { runScenario, type Scenario } from '../operations/scenario.ts'
import { type DrawnQuery, Generator, posts, schema, users } from './generator.ts'
import { disturb } from './run.ts'
import { canonical } from './workload.ts'

const [statements, attemptedSteps] = [12, 60]

interface History {
  readonly setup: readonly string[]
  readonly steps: readonly string[]
  /** `states[n]` is the result after n steps. */
  readonly queries: readonly (DrawnQuery & { readonly states: string[] })[]
}

export async function runGeneratedLiveSeed({ seed }: { readonly seed: string }) {
  const history = await record(new Generator(new SimRandom(seed)))
  const nodes = /[13579]$/.test(seed) ? 1 : 3
  return withFeatureKnobs(seed, () =>
    runScenario({ seed, nodes, callTimeout: '10m' }, (scenario) => play(scenario, history)),
  )
}

async function record(generator: Generator): Promise<History> {
  await using db = await open(':memory:')
  const [setup, steps] = [[schema, ...generator.setup()], [] as string[]]
  const queries = Array.from({ length: statements }, () => generator.query()).flatMap((query) =>
    [query.user, (query.user + 1) % users].map((user) => ({ ...query, user, states: [] as string[] })),
  )
  const observe = () =>
    db.transaction(async (tx) => {
      for (const [user, own] of Map.groupBy(queries, ({ user }) => user)) {
        await tx.sql`select set_config('role', 'app', true), set_config('app.id', ${String(user)}, true)`
        for (const { text, values, states } of own) states.push(canonical(text, (await tx.query(text, values)).rows))
      }
    })
  for (const script of setup) await db.script(script)
  await observe()
  for (let i = 0; i < attemptedSteps; i++) {
    const step = generator.step()
    if (
      await db.script(step).then(
        () => steps.push(step),
        () => 0,
      )
    )
      await observe()
  }
  return { setup, steps, queries }
}

/** Repeats the step until its marker has committed. */
async function applyOnce({ cluster }: Scenario, db: Client, step: string, number: number): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    const error = await db.script(`insert into step values (${number}); ${step}`).then(
      () => undefined,
      (error) => error,
    )
    if (error === undefined || error.constraint === 'step_pkey') return
    if (attempt === 50) throw error
    await cluster.advance('200ms')
  }
}

async function play(scenario: Scenario, { setup, steps, queries }: History): Promise<void> {
  const { cluster, counts, expect, events } = scenario
  const { random, nodes } = cluster
  await cluster.boot()
  const db = cluster.connect()
  for (const script of [...setup, 'create table step (n int primary key)']) await db.script(script)
  if (nodes.length > 1) await cluster.splitAt('post', random.below(posts))
  const readers = [cluster.connect(), cluster.connect(random.pick(nodes))]
  let [started, results] = [0, 0]
  const followers = queries.map(({ text, values, user, states }, i) => {
    const follower = { name: `${text} [${values}] as ${user}`, states, shown: 'nothing', step: 0 }
    const read = async (): Promise<void> => {
      for await (const { rows } of readers[(i >> 1) % 2].live(text, values, {
        role: 'app',
        settings: { 'app.id': user, 'app.nap': 0.002 * user },
      })) {
        const step = states.indexOf((follower.shown = canonical(text, rows)), follower.step)
        const wanted = `after step ${started}, ${steps[started - 1]}, it is\n${states[started]}`
        expect(step >= 0 && step <= started, 'live-differs', `${follower.name} gave\n${follower.shown}\nbut ${wanted}`)
        follower.step = Math.max(follower.step, step)
        results++
      }
    }
    read().catch((error) => (follower.shown = String(error)))
    return follower
  })
  const behind = () => followers.filter(({ shown, states }) => shown !== states[started])
  let fault: Promise<void> | undefined
  for (const step of steps) {
    if (nodes.length > 1 && started % 16 === 8) fault ??= disturb(scenario, 'post')
    await applyOnce(scenario, db, step, ++started)
    counts.committed++
    if (started < steps.length && random.chance(0.6)) continue
    await fault
    fault = undefined
    for (let ms = 1; ms < 30_000 && behind().length > 0; ms *= 2) await cluster.advance(`${ms}ms`)
    for (const { name, shown, states } of behind())
      expect(
        false,
        'live-behind',
        `${name} has\n${shown}\ninstead of\n${states[started]}\nafter\n${steps.slice(0, started).slice(-5).join('\n')}`,
      )
    if (behind().length > 0) break
  }
  events.push(`${results} results`)
}
