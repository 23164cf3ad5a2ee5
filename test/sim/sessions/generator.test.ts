/** Generated session scripts, interrupted at every message. `SEED=n node --test` on this file replays one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scaled } from '../../scale.ts'
import { Draw } from '../../sql/differential/random.ts'
import { shrink } from '../../sql/migrations/shrink.ts'
import { type Site, startSite } from './breakable.ts'
import { type Interruption, Run } from './interruptions.ts'
import { modesOf, schemaOf, scriptsOf, type Unit } from './scripts.ts'

const seeds = process.env.SEED ? [Number(process.env.SEED)] : Array.from({ length: scaled(1, 5) }, (_, i) => i + 1)

/** Returns the outcome of each run, or the first failure. */
async function interruptEverywhere(site: Site, modes: string[], script: readonly Unit[], seed: number) {
  const draw = new Draw(seed)
  const baseline = await new Run(site, modes).baseline(script)
  const interruptions: Interruption[] = [
    ...Array.from({ length: baseline.messages }, (_, at) => ({
      kind: draw.of(['reset', 'reset', 'half-open'] as const),
      at,
    })),
    ...script.flatMap(({ steps }) => steps).map((_, at) => ({ kind: 'overload' as const, at })),
    ...draw.times(1, scaled(1, 6), () => ({ kind: 'kill' as const, at: draw.below(baseline.messages) })),
  ]
  const outcomes = []
  for (const interruption of interruptions) {
    try {
      outcomes.push(await new Run(site, modes).interrupted(script, baseline, interruption))
    } catch (error) {
      if (!(error instanceof assert.AssertionError)) throw error
      return `${error.message} (${interruption.kind} at ${interruption.at})`
    }
  }
  return outcomes
}

for (const seed of seeds)
  for (const hasLeaderless of [false, true])
    test(`seed ${seed}: an interrupted script ${hasLeaderless ? 'on each table mode ' : ''}is equal, or fails visibly`, async (t) => {
      const site = await startSite(t, schemaOf(hasLeaderless), { seed, broker: true })
      const modes = hasLeaderless ? modesOf(true) : []
      const counts: Record<string, number> = {}
      for (const script of scriptsOf(new Draw(seed), hasLeaderless)) {
        const outcomes = await interruptEverywhere(site, modes, script, seed)
        if (typeof outcomes === 'string') {
          const fails = async (units: readonly Unit[]) =>
            typeof (await interruptEverywhere(site, modes, units, seed)) === 'string'
          const steps = (await shrink(script, fails)).flatMap((unit) => unit.steps.map((step) => JSON.stringify(step)))
          assert.fail(`${outcomes}\n${steps.join('\n')}\nReplay with SEED=${seed}`)
        }
        for (const outcome of outcomes) counts[outcome] = (counts[outcome] ?? 0) + 1
      }
      t.diagnostic(JSON.stringify(counts))
      for (const outcome of ['equal', '53000', '40003', ...(hasLeaderless ? [] : ['40001', '08003'])])
        assert.ok(counts[outcome] > 0, outcome)
    })
