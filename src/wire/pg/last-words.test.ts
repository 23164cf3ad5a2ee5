/** A client that is told to go and stays, with its half of the connection open. */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import { ByteWriter } from '../../encoding/index.ts'
import type { Socket } from '../../io/index.ts'
import { nodeIo } from '../../io/node/index.ts'
import { simIo } from '../../testing/index.ts'
import { writeStartup } from './client-messages.ts'
import { FakeDatabase } from './fake-database.fixture.ts'
import { PgServer } from './pg-server.ts'

test('who does not close after the last words is cut off', async () => {
  const real = nodeIo({ logLevel: 'error' })
  const timers: { run: () => void; cancelled: boolean }[] = []
  const after = (_delayMs: number, run: () => void) => {
    const timer = { run, cancelled: false }
    timers.push(timer)
    return { cancel: () => void (timer.cancelled = true) }
  }
  const { heapBytes } = real.tasks
  const tasks = { heapBytes, after, yield: () => real.tasks.yield(), cpu: real.tasks.cpu.bind(real.tasks) }
  const io = { ...real, dead: false, tasks }
  const server = await PgServer.start({ io, database: new FakeDatabase(), host: '127.0.0.1', port: 0 })
  const client = connect({ host: '127.0.0.1', port: server.port, allowHalfOpen: true })
  const out = new ByteWriter(100)
  writeStartup(out, new Map(Object.entries({ user: 'lattice', database: 'missing' })))
  client.write(out.copy())
  client.resume()
  await once(client, 'end')
  assert.equal(server.stats().connections, 0)
  const left = timers.filter((timer) => !timer.cancelled)
  assert.equal(left.length, 1)
  left[0].run()
  const gone = assert.rejects(once(client, 'drain'), { code: /ECONNRESET|EPIPE/ })
  const write = () => client.writable && client.write('x', () => setImmediate(write))
  write()
  await gone
  await server.stop(0)
  await real.stop()
})

test('those who stay are few, and do not hold up a stop', async () => {
  const sim = simIo(1)
  await sim.run(async () => {
    let open = 0
    let accept!: (socket: Socket) => void
    const none = Promise.withResolvers<void>()
    sim.io.network.listen = async (_host, port, handler) => {
      accept = handler
      return { port, close: () => none.promise }
    }
    const server = await PgServer.start({ io: sim.io, host: '127.0.0.1', port: 1 })
    for (let i = 0; i < 300; i++) {
      let receive!: (chunk: Uint8Array) => void
      open++
      accept({
        ...{ remoteAddress: '', write: () => true, onDrain() {}, onClose() {}, pause() {}, resume() {}, end() {} },
        onData: (handler) => (receive = handler),
        destroy: () => --open === 0 && none.resolve(),
      })
      receive(Buffer.from('nonsense'))
    }
    assert.equal(open, 101)
    const began = sim.io.clock.monotonicMicros()
    await server.stop(10_000)
    assert.ok(sim.io.clock.monotonicMicros() - began < 2_000_000)
  })
})
