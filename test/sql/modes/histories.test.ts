/** Generated histories of migrations and writes in every table mode. `SEED` is the first seed, and `HISTORIES` their number. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { releaseTest, scaled } from '../../scale.ts'
import { siteHistory } from './site-history.ts'
import { type TableKind, tableHistory, tableKinds } from './table-history.ts'
import { valueHistory, valueModes } from './value-history.ts'

const first = Number(process.env.SEED ?? 1)
/** Shrinking can take minutes, so CI leaves it to the replay. */
const shrinks = process.env.HISTORIES !== undefined

function histories(name: string, count: number, run: (seed: number) => Promise<string | undefined>): void {
  const check = async (from: number, to: number): Promise<void> => {
    for (let seed = first + from; seed < first + to; seed++) {
      const failure = await run(seed)
      const replay = `SEED=${seed} HISTORIES=1 node --test --test-name-pattern='${name}' test/sql/modes/histories.test.ts`
      if (failure !== undefined) assert.fail(`${failure}\nReplay and shrink: ${replay}`)
    }
  }
  test(name, () => check(0, Number(process.env.HISTORIES ?? count)))
  // Under another name, because planted bugs run the test above at release scale.
  releaseTest(`further histories: ${name.replace(/^\w+ /, '')}`, () => check(count, 40))
}

for (const kind of Object.keys(tableKinds) as TableKind[])
  histories(`a ${kind} table equals a consensus table`, scaled(2, 4), (seed) => tableHistory(kind, seed, shrinks))
for (const mode of Object.keys(valueModes) as (keyof typeof valueModes)[])
  histories(`the extreme values and restores of a ${mode} table`, scaled(2, 4), (seed) => valueHistory(mode, seed))
histories('three stream sites end as one database', scaled(8, 16), (seed) => siteHistory(seed, shrinks))
