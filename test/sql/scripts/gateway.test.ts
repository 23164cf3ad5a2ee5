/** The scripts again, through a non-leaseholder of three simulated nodes. Tables are split as the script creates them. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { sampled } from '../../scale.ts'
import { answersTo, scripts } from './run-script.ts'
import { measuresTime, throughGateway } from './through-gateway.ts'

for (const name of sampled(scripts, 8))
  test(name, async () => {
    const answers = await throughGateway((config, between) => answersTo(name, config, between))
    const expected = readFileSync(new URL(name.replace(/sql$/, 'out'), import.meta.url), 'utf8')
    const comparable = (text: string) => text.split('\n\n').filter((answer) => !measuresTime.test(answer))
    assert.deepEqual(comparable(`${answers.join('\n\n')}\n`), comparable(expected))
  })
