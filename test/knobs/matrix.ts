/** Declares a test for each configuration and subject. CI runs a sample, and a release run all. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sampled, scaled } from '../scale.ts'
import { scripts as allScripts } from '../sql/scripts/run-script.ts'
import { configuration } from './configurations.ts'
import type { Server } from './servers.ts'
import type { Suite } from './suites.ts'

export const seed = Number(process.env.SEED ?? 1)

/** Scripts with many rows, which take long under tiny thresholds. */
const large = /^(calls-that-wait|correlated-subqueries|rules|search-cycle|transition-tables|trigrams|unaccent)\./

export const scripts = scaled(
  allScripts.filter((name) => !large.test(name)),
  allScripts,
)

/** For each configuration, CI runs one subject in this many. 0 leaves the configuration to the release run. */
type Strides = Record<'defaults' | 'general' | 'tiny' | 'draw', number>

export function testMatrix(suite: Suite, server: Server, subjects: readonly string[], strides: Strides): void {
  for (const [offset, [name, stride]] of Object.entries(strides).entries()) {
    for (const subject of stride === 0 ? scaled([], subjects) : sampled(subjects, stride, offset)) {
      const chosen = name === 'draw' ? `draw:${seed}/${subject}` : name
      const words = `${suite.name} ${server} ${chosen} ${subject}`
      test(words, async () => {
        const found = await suite(server, configuration(chosen), subject)
        const replay = `SEED=${seed} node test/knobs/main.ts ${words} --narrow`
        assert.equal(found.length, 0, [...found.slice(0, 5), replay].join('\n\n'))
      })
    }
  }
}
