/** Makes every query of a server in this process move to a worker thread at its first yield. */
import type { TestContext } from 'node:test'
import { Scheduler } from '../../../src/io/index.ts'
import { Execution } from '../../../src/sql/execute/execution.ts'

export const memory = { total: '16GiB' }
export const eagerMoves = { minMovedMicros: 0, threadDemandMicros: 0, maxMovedMicros: 1e9, movedBatchBytes: 256 }

/** Every query competes with others, and yields at every second of its first checks of the clock. A slow machine checks after each row. */
export function contend(t: TestContext): void {
  t.mock.method(Scheduler.prototype, 'isContended', () => true)
  const spent = Object.getOwnPropertyDescriptor(Execution.prototype, 'spent')!
  const checks = new WeakMap<Execution, number>()
  t.after(() => Object.defineProperty(Execution.prototype, 'spent', spent))
  Object.defineProperty(Execution.prototype, 'spent', {
    get() {
      const count = checks.get(this) ?? 0
      checks.set(this, count + 1)
      return spent.get!.call(this) || (count < 64 && count % 2 === 0)
    },
  })
}
