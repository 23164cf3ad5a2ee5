/** Applies a large committed entry over many turns of the event loop, one part at a time. */
import { knobs, type Timestamp } from '../base/index.ts'
import { stampSet, WriteSetReader, writeSetHeader } from '../encoding/index.ts'
import type { Io } from '../io/index.ts'
import type { Parts } from '../replication/index.ts'
import { type Engine, type LogPosition, writeSetOf } from '../storage/index.ts'
import type { RecentWrites } from './feed/recent-writes.ts'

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
  // The task ends with its last set, so an empty one follows each part.
  const empty = new Uint8Array(writeSetHeader)
  const task = engine.beginApply([empty], stream, index)
  const stamped = (set: Uint8Array): Uint8Array => {
    stampSet(new DataView(set.buffer, set.byteOffset), 0, timestamp)
    return set
  }
  async function* recorded(): AsyncGenerator<Uint8Array> {
    for await (const set of sets) {
      recent.record(stamped(set), timestamp)
      yield set
    }
  }
  const apply = async (set: Uint8Array): Promise<void> => {
    task.add(stamped(set))
    task.add(stamped(empty))
    task.step(1)
    const { count } = new WriteSetReader(set)
    const perStep = Math.max(
      1,
      Math.min(knobs.applySliceEntries, Math.floor((count * knobs.applySliceBytes) / set.length)),
    )
    for (let left = Math.max(1, count); left > 0 && !cancelled(); left -= perStep) {
      task.step(perStep)
      await (engine.stalled ? engine.unstalled() : io.scheduler.pace('applying a large commit', 'urgent'))
    }
  }
  for await (const part of engine.load?.(recorded(), timestamp, cancelled) ?? recorded()) {
    if (cancelled()) return false
    await apply(writeSetOf(part))
  }
  if (cancelled()) return false
  recent.record(stamped(last), timestamp)
  task.add(last)
  task.step(1)
  return task.step(Number.MAX_SAFE_INTEGER)
}
