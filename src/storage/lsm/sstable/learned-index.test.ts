import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SimRandom } from '../../../testing/index.ts'
import { LearnedIndex, searchAbove, searchBelow } from './learned-index.ts'

const seed = Number(process.env.SEED ?? 1)

test(`the window around a prediction holds every block that a search can end at (SEED=${seed})`, () => {
  const random = new SimRandom(seed)
  let fitted = 0
  for (let round = 0; round < 300; round++) {
    let [word, gap] = [random.below(1000), 1]
    const words = new Uint32Array(64 + random.below(2000))
    for (let i = 0; i < words.length; i++) {
      if (random.below(200) === 0) gap = 2 ** random.below(19)
      if (i < 3 || words[i - 3] === word || random.below(20) > 0) word += gap + random.below(gap)
      words[i] = word
    }
    const index = LearnedIndex.fit(words)
    if (index === undefined) continue
    fitted++
    for (const wanted of [0, 2 ** 32 - 1, ...[...words].flatMap((one) => [Math.max(0, one - 1), one, one + 1])]) {
      const predicted = index.predict(wanted)
      const [before, after] = [words[predicted - searchBelow] ?? -1, words[predicted + searchAbove + 1] ?? Infinity]
      const isInside = (predicted <= searchBelow || before < wanted) && wanted < after
      if (!isInside || predicted >= words.length) assert.fail(`round ${round}: ${wanted} is predicted at ${predicted}`)
    }
  }
  assert.ok(fitted > 200, `${fitted} models`)
})

test('a model is chosen only where it saves steps', () => {
  const fit = (length: number, word: (i: number) => number) =>
    LearnedIndex.fit(Uint32Array.from({ length }, (_, i) => word(i)))?.segmentCount
  assert.deepEqual(
    {
      even: fit(1000, (i) => i * 300),
      short: fit(20, (i) => i * 300),
      duplicates: fit(1000, (i) => i >> 3),
      clustered: fit(1000, (i) => (i >> 4) * 1e6 + i),
    },
    { even: 1, short: undefined, duplicates: undefined, clustered: undefined },
  )
})
