/** Resuming a search of seeds. */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { PassedSeeds } from './passed-seeds.ts'

test('a search skips only a seed that has passed under the same options', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lattice-seeds-'))
  const order = { seed: '1', seconds: 30, wishes: {} }
  const report = { seed: '1', probes: ['largeCommit'], violations: [] }
  const first = new PassedSeeds(folder.path)
  first.add(order, report)
  first.add({ ...order, seed: '2' }, { ...report, violations: [{ kind: 'two-leases' }] })
  const later = new PassedSeeds(folder.path)
  assert.deepEqual(later.get(order), report)
  for (const other of [{ seed: '2' }, { seconds: 60 }, { wishes: { nodes: 5 } }, { simulation: 'everything' }])
    assert.equal(later.get({ ...order, ...other }), undefined)
})
