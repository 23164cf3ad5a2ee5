/** Recovery after quorum loss keeps a commit that was forgotten, and then fenced or recorded again. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setKnobs } from '../../../src/base/index.ts'
import { recover } from '../operations/quorum-loss.ts'
import { runScenario } from '../operations/scenario.ts'
import { accounts } from './sessions.ts'

const lateRequests = {
  record: (resolution, record) => resolution.record(record),
  fence: (resolution, { transaction, anchor }) => resolution.settle(transaction, anchor, undefined),
}

for (const [name, send] of Object.entries(lateRequests))
  test(`a late ${name} does not undo a commit`, async (t) => {
    setKnobs({ keptOutcomes: 2, parallelCommits: false })
    t.after(() => setKnobs())
    const { violations } = await runScenario({ seed: '1', nodes: 3 }, async (scenario) => {
      const { cluster } = scenario
      await cluster.boot()
      const db = cluster.connect(2)
      await db.script(accounts)
      await cluster.splitAt('account', 20)
      const { resolution } = cluster.opened(2).opened.store
      const { mock } = t.mock.method(resolution, 'record')
      for (let i = 0; i < 5; i++) await db.query('update account set balance = balance + 1 where id in (1, 21)')
      await cluster.advance('1s')
      const [outcome] = await Promise.all([send(resolution, mock.calls[0].arguments[0]), cluster.advance('1s')])
      assert.equal(outcome, 0)
      for (const node of cluster.alive) await cluster.crash(node)
      await recover(scenario, [3])
      await cluster.restart(3)
      const { rows } = await cluster.connect(3).query('select balance from account where id in (1, 21)')
      assert.deepEqual(rows, [{ balance: 105 }, { balance: 105 }])
    })
    assert.deepEqual(violations, [])
  })
