import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ByteReader } from '../../encoding/index.ts'
import { Stalls } from '../../io/index.ts'
import { firstKey } from './descriptor.ts'
import { ReadLeases } from './read-leases.ts'

const leader = 2
const bytesOf = (hex: string) => new ByteReader(Buffer.from(hex.replaceAll(' ', ''), 'hex'))

// Messages of Raft format 3, without their first five bytes. The numbers are 1, 2, 3, 4, 5 and 6.
const [f1, f2, f3, f4, f5, f6] = ['3ff0', '4000', '4008', '4010', '4014', '4018'].map((hex) => hex.padEnd(16, '0'))
const grant = `${f1} ${f1} ${f2} ${f3} 00000001 00000007 00000001 ${f5} ${f2}`
const closing = `${f4} ${f3} ${f5} 00000001 00000007 ${f3}`
const closingAfterGap = `${f6} ${f4} ${f6} 00000001 00000007 ${f4}`

function holder() {
  const sent: string[] = []
  const partition = { id: 7, generation: 1, start: firstKey }
  const replica = { partition, isSteady: true, leaderNode: leader, raft: { term: 5 } } as never
  const leases = new ReadLeases({
    io: {
      clock: { monotonicMicros: () => 0 },
      scheduler: { stalls: new Stalls() },
      tasks: { after: () => ({ cancel() {} }) },
    },
    now: () => 1,
    transport: { send: (_to: number, _channel: number, bytes: Buffer) => sent.push(bytes.toString('hex')) },
    replicas: new Map([[7, replica]]),
    router: { routes: [] },
    clockGuard: { trusted: true },
    onUnsettled() {},
    readLeaseRules: { isEnabled: () => true, isNear: () => true },
  } as never)
  leases.want(replica)
  leases.noteRead(replica)
  leases.task.runNow()
  return { leases, replica, sent }
}

test('a holder writes and reads the documented bytes, and a gap stops the closings', () => {
  const { leases, replica, sent } = holder()
  assert.deepEqual(sent, [`0000000001${f1}000000010000000700000001${'0'.repeat(16)}`])
  const state = () => {
    const { written, closed, partitions } = leases.from(leader)!
    return [written, closed, partitions.get(replica)!.index]
  }
  leases.receiveGrant(leader, bytesOf(grant))
  assert.deepEqual(state(), [2, 3, 2])
  leases.receiveClosing(leader, bytesOf(closing))
  assert.deepEqual(state(), [4, 5, 3])
  leases.receiveClosing(leader, bytesOf(closingAfterGap))
  assert.deepEqual(state(), [6, 5, 3])
  leases.receiveExtension(leader, bytesOf(`${f1} ${f2} ${f6} ${f6} 00000000`))
  assert.deepEqual(state(), [6, 5, 3])
  leases.receiveExtension(leader, bytesOf(`${f1} ${f1} ${f6} ${f6} 00000001 00000007 ${f4}`))
  assert.deepEqual(state(), [6, 6, 4])
})

test('a grant is void if it was requested before a revocation, or by an earlier incarnation', () => {
  const revoked = holder()
  revoked.leases.revoke(revoked.replica)
  revoked.leases.receiveGrant(leader, bytesOf(grant))
  assert.equal(revoked.leases.from(leader), undefined)
  const { leases } = holder()
  leases.receiveGrant(leader, bytesOf(grant.replace(f1, f2)))
  assert.equal(leases.from(leader), undefined)
})
