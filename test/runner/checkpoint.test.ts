/** Resuming an interrupted run. */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Checkpoint } from './checkpoint.ts'
import { testSources } from './groups.ts'
import { Report } from './report.ts'

test('a search skips only a seed that has passed under the same options', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lattice-seeds-'))
  const order = { seed: '1', seconds: 30, wishes: {} }
  const report = { seed: '1', probes: ['largeCommit'], violations: [] }
  const first = new Checkpoint(folder.path)
  first.record(order, true, report)
  first.record({ ...order, seed: '2' }, false, { ...report, violations: [{ kind: 'two-leases' }] })
  const later = new Checkpoint(folder.path)
  assert.deepEqual(later.get(order), report)
  for (const other of [{ seed: '2' }, { seconds: 60 }, { wishes: { nodes: 5 } }, { simulation: 'everything' }])
    assert.equal(later.get({ ...order, ...other }), undefined)
})

test('a file is run again after a failure, even one that is reported after its end', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lattice-files-'))
  const checkpoint = new Checkpoint(folder.path)
  const report = new Report(4, () => {}, [], checkpoint)
  const files = ['good', 'bad', 'skips', 'late']
  report.skipped('skips', 'a test', 'an unlisted reason')
  for (const file of files) report.finished(file, file !== 'bad', 1000)
  report.failed('late', 'an error outside the tests', '')
  assert.deepEqual(
    files.filter((file) => checkpoint.get(file) !== undefined),
    ['good'],
  )
})

test('a file is run again after it has changed, or one that it runs', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lattice-files-'))
  const at = (text: string) => new Checkpoint(folder.path, () => text)
  at('before').record('file', true, 1)
  assert.deepEqual([at('before').get('file'), at('after').get('file')], [1, undefined])
  assert.ok(testSources('test/engines/processes.test.ts').includes(testSources('test/cluster/kill.test.ts')))
  assert.ok(testSources('test/browser/stores.test.ts').includes(testSources('src/events/store/sync.test.ts')))
})
