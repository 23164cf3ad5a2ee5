import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../io/index.ts'
import { simIo } from '../../testing/index.ts'
import { conditionCodes, healthRequest } from '../../wire/pg/health-check.ts'
import { NodeMonitor } from './node-monitor.ts'

const requestBytes = healthRequest().length

test('a node that was busy when it was first measured does not stay far', async () => {
  const { io, run } = simIo(1)
  await run(async () => {
    const [used, busy, remote] = [0, 50, 50].map((delayMs, i) => ({
      host: '127.0.0.1',
      port: 7000 + i,
      delayMs,
      bytes: 0,
    }))
    for (const node of [used, busy, remote])
      await io.network.listen(node.host, node.port, (socket) =>
        socket.onData((chunk) => {
          node.bytes += chunk.length
          if (node.bytes % requestBytes !== 0) return
          io.tasks.after(node.delayMs, () => socket.write(Uint8Array.of(conditionCodes.well)))
        }),
      )
    const monitor = new NodeMonitor(io)
    const far = () => [used, busy, remote].map((node) => monitor.isFar(node))
    monitor.among(() => [used, busy, remote])(used, assert.fail)
    await sleep(io.tasks, 2_000)
    assert.deepEqual(far(), [false, true, true])
    busy.delayMs = 0
    const before = remote.bytes
    await sleep(io.tasks, 10_000)
    assert.deepEqual(far(), [false, false, true])
    assert.equal((remote.bytes - before) / requestBytes, 2)
    monitor.close()
  })
})
