/**
 * The body of a worker thread: imports the job's module once, runs the named function, answers.
 *
 * Not here: the queue (worker-pool.ts).
 */
import { getHeapStatistics } from 'node:v8'
import { parentPort, workerData } from 'node:worker_threads'
import { DbError, knobs, setKnobs } from '../../base/index.ts'
import { crowding } from './run-delay.ts'
import { lowerThreadPriority } from './thread-priority.ts'
import type { JobAnswer, JobMessage } from './worker-pool.ts'

/** Below this copying is as cheap as moving. Bytes. */
const worthMoving = 16 * 1024

const port = parentPort!
setKnobs(workerData.knobs)
crowding.cell = workerData.crowding
lowerThreadPriority(5)

/** How long a job keeps its core. Milliseconds; the scheduler would leave it there for three. */
const turnMs = 0.2
const nobody = new Int32Array(new SharedArrayBuffer(4))
let turnBegan = 0
/** A merge decompresses many times its input, so a job's garbage cannot wait for its end. One large value can fill a turn. */
const garbageCheckMs = 2
let garbageCheckedAt = 0

/** Sleeps when the turn is over: for some 60 microseconds, or on a crowded machine for two turns. */
function pause(): void {
  const now = performance.now()
  if (now - turnBegan < turnMs) return
  if (now - garbageCheckedAt >= garbageCheckMs) {
    collectGarbage()
    garbageCheckedAt = performance.now()
  }
  Atomics.wait(nobody, 0, 0, crowding.cell[0] === 1 ? 2 * turnMs : 0.001)
  turnBegan = performance.now()
}

port.on('message', (message: JobMessage) => void run(message).then(collectGarbage))

async function run(message: JobMessage): Promise<void> {
  let answer: JobAnswer
  const transfer: ArrayBuffer[] = []
  try {
    const module = await import(message.module)
    const output = module[message.name](message.input, pause)
    collect(output, transfer, 0)
    answer = { id: message.id, output }
  } catch (error) {
    const { code, detail } = error instanceof DbError ? error : {}
    const { message: text, stack } = error instanceof Error ? error : new Error(String(error))
    answer = { id: message.id, failure: { code, message: text, detail, stack } }
  }
  port.postMessage(answer, transfer)
}

/** The least size of this thread's buffers since it last collected its whole heap. */
let baselineBytes = 0
/** The same, since any collection. */
let youngBaselineBytes = 0

/**
 * Frees the buffers that jobs have dropped. V8 would wait for 64 MiB of them in each worker, which the main thread can neither see
 * nor collect. Only a server has `gc`.
 */
function collectGarbage(): void {
  const { gc } = globalThis
  if (gc === undefined) return
  const bytes = getHeapStatistics().external_memory
  baselineBytes = Math.min(baselineBytes, bytes)
  youngBaselineBytes = Math.min(youngBaselineBytes, bytes)
  if (bytes - baselineBytes > Math.min(knobs.workerMajorGarbageBytes, workerData.maxGarbageBytes)) {
    gc()
    // It waits until the buffers are freed.
    gc({ type: 'minor' })
    baselineBytes = youngBaselineBytes = getHeapStatistics().external_memory
  } else if (bytes - youngBaselineBytes > knobs.workerMinorGarbageBytes) {
    gc({ type: 'minor' })
    youngBaselineBytes = bytes
  }
}

/** Finds the large buffers of an answer: views that own all of theirs. */
function collect(value: unknown, into: ArrayBuffer[], depth: number): void {
  if (typeof value !== 'object' || value === null || depth > 4) return
  if (ArrayBuffer.isView(value)) {
    const { buffer } = value
    if (buffer instanceof ArrayBuffer && buffer.byteLength >= worthMoving && !into.includes(buffer)) {
      if (value.byteLength * 2 >= buffer.byteLength) into.push(buffer)
    }
  } else if (value instanceof ArrayBuffer) {
    if (value.byteLength >= worthMoving && !into.includes(value)) into.push(value)
  } else {
    for (const part of Object.values(value)) collect(part, into, depth + 1)
  }
}
