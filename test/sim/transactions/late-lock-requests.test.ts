/** A lock request that the network has delayed arrives while its transaction waits for another row. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { accounts, column, send, sessions, spread, start } from './sessions.ts'

const pay = (id: number): string => `update account set balance = balance + 1 where id = ${id}`

for (const [where, id, node] of [
  ['at the leaseholder of its row', 2, 1],
  ['at a node that does not lead its row', 25, 3],
] as const) {
  test(`a late lock request ${where} does not end the wait of a newer one`, async (t) => {
    const cluster = await start(t, accounts)
    await spread(cluster)
    const locksAt = (node: number) => cluster.opened(node).opened.store.leaseholder.locks
    const [holder, waiter] = await sessions(cluster, 3, 2)
    await holder.query(`begin; ${pay(1)}`)
    const requests = t.mock.method(locksAt(node), 'lock')
    await waiter.query(`begin; ${pay(id)}`)
    const [late] = requests.mock.calls[0].arguments
    const waiting = send(waiter, pay(1))
    await cluster.advance('100ms')
    const answer = await locksAt(1)
      .lock(late)
      .catch(() => undefined)
    assert.equal(answer?.granted, node === 1 ? true : undefined)
    await cluster.advance('100ms')
    assert.equal(waiting.state, 'waiting')
    await holder.query('commit')
    await cluster.advance('100ms')
    assert.equal(waiting.state, 'ok')
    await waiter.query('commit')
    assert.deepEqual(await column(holder, `select balance from account where id in (1, ${id}) order by id`), [102, 101])
  })
}
