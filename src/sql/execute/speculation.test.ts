import assert from 'node:assert/strict'
import { test } from 'node:test'
import { abandoned } from '../../transaction/index.ts'
import { suspended } from './execution.ts'
import { guardVolatile } from './speculation.ts'

/** Evaluates a routine in a dry run. Its call is suspended once, and then ends without an access. */
function drawAfterWait(accesses: number): unknown {
  const run = { mode: 'dry', accesses: 0, assumed: false }
  const x = {
    tx: { run, isRemote: () => true },
    session: { generated: { mark: 0, rewind() {} } },
    recordsDraws: true,
    volatileCalls: 0,
    tableCalls: 0,
  }
  let calls = 0
  const compute = () => {
    if (calls++ > 0) return 4
    run.accesses += accesses
    throw suspended
  }
  const call = guardVolatile(compute, 'routine', true)
  assert.throws(
    () => call(x),
    (error) => error === suspended,
  )
  return call(x)
}

test('a routine that has read a table before it waited is not evaluated ahead of its row', () => {
  assert.equal(drawAfterWait(0), 4)
  assert.throws(
    () => drawAfterWait(1),
    (error) => error === abandoned,
  )
})
