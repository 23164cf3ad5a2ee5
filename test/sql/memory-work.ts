/** Counts the heap allocations and byte copies of some work in this thread. */
import { Session } from 'node:inspector/promises'
import { getHeapStatistics } from 'node:v8'

/** Returns the least of several runs, since timers and V8's compilers allocate too. Optimized code only allocates less. */
export async function allocatedBytes(run: () => Promise<unknown>): Promise<number> {
  let least = Number.POSITIVE_INFINITY
  for (let i = 0; i < 12; i++) {
    const before = getHeapStatistics().total_allocated_bytes
    await run()
    least = Math.min(least, getHeapStatistics().total_allocated_bytes - before)
  }
  return least
}

/** Counts the calls of the functions that copy a key or a row. V8 runs no optimized code meanwhile. */
export async function copiesOf(run: () => Promise<unknown>): Promise<number> {
  const session = new Session()
  session.connect()
  try {
    await session.post('Profiler.enable')
    await session.post('Profiler.startPreciseCoverage', { callCount: true })
    let least = Number.POSITIVE_INFINITY
    for (let i = 0; i < 3; i++) {
      await run()
      const { result } = await session.post('Profiler.takePreciseCoverage')
      const calls = result
        .filter(({ url }) => url.endsWith('/byte-writer.ts'))
        .flatMap(({ functions }) => functions.filter(({ functionName }) => /^copy(Bytes|Words|Of)$/.test(functionName)))
      least = Math.min(
        least,
        calls.reduce((sum, { ranges }) => sum + ranges[0].count, 0),
      )
    }
    return least
  } finally {
    await session.post('Profiler.stopPreciseCoverage')
    session.disconnect()
  }
}
