/** Applies a large committed entry over many turns of the event loop, holding two of its write sets at a time. */
import type { Timestamp } from '../base/index.ts'
import { stampSet, WriteSetReader, writeSetHeader } from '../encoding/index.ts'
import type { Io } from '../io/index.ts'
import type { Parts } from '../replication/index.ts'
import type { Engine, LogPosition } from '../storage/index.ts'
import type { RecentWrites } from './feed/recent-writes.ts'

/** About 2 ms of work. */
const sliceEntries = 2048
const sliceBytes = 256 * 1024

export interface ApplyTarget extends LogPosition {
  readonly engine: Engine
  readonly io: Io
  readonly recent: RecentWrites
  /** Written into every set. */
  readonly timestamp: Timestamp
  cancelled(): boolean
}

/** Returns false if cancelled. @param last applied in the same step that records the log position */
export async function applyInSlices(
  { engine, io, recent, stream, index, timestamp, cancelled }: ApplyTarget,
  sets: Parts,
  last: Uint8Array = new Uint8Array(writeSetHeader),
): Promise<boolean> {
  let current: Uint8Array = new Uint8Array(writeSetHeader)
  const task = engine.beginApply([current], stream, index)
  const advanceTo = async (next: Uint8Array): Promise<void> => {
    stampSet(new DataView(next.buffer, next.byteOffset), 0, timestamp)
    task.add(next)
    recent.record(next, timestamp)
    const { count } = new WriteSetReader(current)
    const perStep = Math.max(1, Math.min(sliceEntries, Math.floor((count * sliceBytes) / current.length)))
    for (let left = Math.max(1, count); left > 0 && !cancelled(); left -= perStep) {
      task.step(perStep)
      await (engine.stalled ? engine.unstalled() : io.tasks.yield())
    }
    current = next
  }
  for await (const set of sets) {
    await advanceTo(set)
    if (cancelled()) return false
  }
  await advanceTo(last)
  return !cancelled() && task.step(Number.MAX_SAFE_INTEGER)
}
