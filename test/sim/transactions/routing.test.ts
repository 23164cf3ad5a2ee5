/** A gateway's search for a leaseholder. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Misrouted } from '../../../src/transaction/partitions/misrouted.ts'
import { readOperation } from '../../../src/transaction/partitions/routing.ts'
import { accounts, start } from './sessions.ts'

for (const gateway of [2, 3])
  for (const holder of [2, 3])
    test(`node ${gateway} asks node ${holder} while the known leader keeps refusing`, async (t) => {
      const cluster = await start(t, accounts)
      const key = Uint8Array.of(0xfe, 0, 0, 1)
      const { run } = readOperation
      t.mock.method(readOperation, 'run', (at, request) => {
        if (request.key[0] !== key[0]) return run(at, request)
        if (at.host.nodeId !== holder) throw new Misrouted(undefined)
        return run(cluster.opened(1).opened.store.leaseholder, request)
      })
      await Promise.all([
        assert.doesNotReject(cluster.opened(gateway).opened.store.readLatest(key)),
        cluster.advance('6s'),
      ])
    })
