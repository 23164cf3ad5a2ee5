/**
 * Compares generated migration histories with a temporary PostgreSQL 15.
 *
 *   node test/sql/migrations/main.ts [--target standalone | cluster | upgrade] [--seed 1] [--count 1] [--steps 100] [--no-shrink]
 */
import { parseArgs } from 'node:util'
import { startSource } from '../../recovery/postgres-source.ts'
import { Histories } from './history.ts'
import { targets } from './targets.ts'

const { values } = parseArgs({
  allowNegative: true,
  options: {
    target: { type: 'string', default: 'standalone' },
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '1' },
    steps: { type: 'string', default: '100' },
    shrink: { type: 'boolean', default: true },
  },
})
let isStopped = false
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => (isStopped = true))
using postgres = await startSource()
await using target = await targets[values.target as keyof typeof targets]()
await using histories = new Histories(target, postgres)
let [ran, failures] = [0, 0]
for (; ran < Number(values.count) && !isStopped; ran++) {
  const seed = Number(values.seed) + ran
  const failure = await histories.check(seed, Number(values.steps))
  if (ran % 25 === 24) console.error(`${ran + 1} histories`)
  if (failure === undefined) continue
  failures++
  console.log(`-- seed ${seed}, step ${failure.steps.length}`)
  console.log(
    values.shrink ? await histories.explain(failure) : `${failure.steps.join(';\n')};\n${failure.difference.message}`,
  )
}
console.log(`${ran - failures} of ${ran} histories equal PostgreSQL`, JSON.stringify(histories.counts))
process.exitCode = failures > 0 ? 1 : 0
