/** Overlaps the steps of a transfer, with a bounded number of items in flight. */
import { MemoryAccount, probe } from '../../base/index.ts'

/**
 * Yields `work`'s results in the order of the items. When it ends, for any reason, no work is left running.
 * @param shared is charged `itemBytes` for each item in flight. While it is full, only one item is, so no transfer waits for another.
 */
export async function* pipelined<I, O>(
  items: Iterable<I> | AsyncIterable<I>,
  depth: number,
  work: (item: I) => Promise<O>,
  shared: MemoryAccount = new MemoryAccount(),
  itemBytes = 0,
): AsyncGenerator<O> {
  const inFlight: Promise<O>[] = []
  const account = shared.child()
  try {
    for await (const item of items) {
      const result = work(item)
      // The error surfaces when its turn comes.
      result.catch(() => {})
      inFlight.push(result)
      account.charge(itemBytes)
      while (inFlight.length >= (shared.used < shared.limit ? depth : 1)) {
        if (inFlight.length < depth) probe('transferThrottled')
        yield await inFlight.shift()!
        account.release(itemBytes)
      }
    }
    while (inFlight.length > 0) yield await inFlight.shift()!
  } finally {
    await Promise.allSettled(inFlight)
    account.close()
  }
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}
