import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { ByteWriter } from '../../encoding/index.ts'
import { framesOf, Reassembler } from './frames.ts'
import { StateReader, writeState } from './row-codec.ts'
import { absentRow, afterWrite, mergeStates, type RowState, sameState } from './row-state.ts'

const seed = Number(process.env.SEED ?? 1)
const merge = (a: RowState, b: RowState) => mergeStates(a, [], b, [])

/** The states of three peers after random writes and merges. */
const histories = fc
  .array(
    fc.record({
      at: fc.nat(2),
      from: fc.nat(4),
      deleted: fc.boolean(),
      text: fc.option(fc.string({ unit: 'binary', maxLength: 60 })),
    }),
  )
  .map((steps) => {
    const states = [absentRow, absentRow, absentRow]
    for (const [i, { at, from, deleted, text }] of steps.entries()) {
      const row = { columns: ['value'], texts: [text] }
      const write = { origin: at + 1, timestamp: 1e15 + i, deleted, restored: false, row }
      const kept = from === 4 ? states[at].siblings.slice(0, -1) : []
      states[at] = from < 3 ? merge(states[at], states[from]) : afterWrite(states[at], write, kept)
    }
    return states
  })

test('merging is commutative, associative and idempotent', async () => {
  const laws = ([a, b, c]: RowState[]) =>
    sameState(merge(a, b), merge(b, a)) &&
    sameState(merge(merge(a, b), c), merge(a, merge(b, c))) &&
    sameState(merge(a, a), a)
  await fc.assert(fc.property(histories, laws), { seed, numRuns: 500 })
})

test("a write supersedes another peer's version that it has seen, also at a peer that gets both", () => {
  const write = (state, origin) => afterWrite(state, { origin, timestamp: origin, deleted: false, restored: false }, [])
  const first = write(absentRow, 1)
  const second = write(first, 2)
  assert.deepEqual(merge(first, second).siblings, second.siblings)
})

test('states survive encoding, and frames that arrive reversed and twice', async () => {
  const roundTrip = (states: RowState[]) => {
    const out = new ByteWriter()
    for (const state of states) writeState(out, state, 2)
    const reassembler = new Reassembler()
    const frames = framesOf(2, 7, out.bytes, 40).toReversed()
    const whole = frames.flatMap((frame) => [reassembler.add(frame), reassembler.add(frame)]).find(Boolean)!
    const reader = new StateReader(whole.bytes, whole.sender)
    assert.deepEqual(
      states.map(() => reader.state(0)),
      states,
    )
  }
  await fc.assert(fc.property(histories, roundTrip), { seed })
})
