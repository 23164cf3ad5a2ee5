/** Overlaps the steps of a transfer, with a bounded number of items in flight. */

/** Yields `work`'s results in the order of the items. When it ends, for any reason, no work is left running. */
export async function* pipelined<I, O>(
  items: Iterable<I> | AsyncIterable<I>,
  depth: number,
  work: (item: I) => Promise<O>,
): AsyncGenerator<O> {
  const inFlight: Promise<O>[] = []
  try {
    for await (const item of items) {
      const result = work(item)
      // The error surfaces when its turn comes.
      result.catch(() => {})
      if (inFlight.push(result) >= depth) yield await inFlight.shift()!
    }
    while (inFlight.length > 0) yield await inFlight.shift()!
  } finally {
    await Promise.allSettled(inFlight)
  }
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}
