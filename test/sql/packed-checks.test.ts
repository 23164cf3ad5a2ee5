/** A packed queue of checks fires triggers in the same order as a short one. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { setKnobs } from '../../src/base/knobs/knobs.ts'
import { probeCounts } from '../../src/base/knobs/probes.ts'
import { startTestServer } from '../clients/server.ts'
import { answersTo } from './scripts/run-script.ts'

test('packed triggers fire in order', async (t) => {
  setKnobs({ maxUnpackedChecks: 1 })
  probeCounts.delete('packedChecks')
  const server = await startTestServer('packed_checks')
  t.after(() => server.close().finally(() => setKnobs()))
  const answers = await answersTo('trigger-order.sql', { connectionString: server.url })
  assert.equal(`${answers.join('\n\n')}\n`, readFileSync(new URL('scripts/trigger-order.out', import.meta.url), 'utf8'))
  assert.ok(probeCounts.has('packedChecks'))
})
