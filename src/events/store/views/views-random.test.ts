/** Replay one run: SEED=17 node --test src/events/store/views/views-random.test.ts */
import { test } from 'node:test'
import { scaled } from '../../../../test/scale.ts'
import { ViewsRun } from './views.harness.ts'

const first = Number(process.env.SEED ?? 0)
const count = Number(process.env.SEEDS ?? (process.env.SEED === undefined ? scaled(4, 15) : 1))

test(`views equal a recomputation from nothing, whatever happens: ${count} runs`, async () => {
  for (let seed = first; seed < first + count; seed++) {
    try {
      await new ViewsRun(String(seed)).run(50)
    } catch (error) {
      throw new Error(`seed ${seed} (SEED=${seed} node --test src/events/store/views/views-random.test.ts)`, {
        cause: error,
      })
    }
  }
})
