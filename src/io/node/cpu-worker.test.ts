import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { Worker } from 'node:worker_threads'
import { knobs } from '../../base/index.ts'
import { crowding } from './run-delay.ts'

test("a server's worker frees the buffers of its finished jobs", async (t) => {
  setFlagsFromString('--expose-gc')
  // The count of bytes must not lag behind a collection.
  setFlagsFromString('--no-concurrent-array-buffer-sweeping')
  const workerData = { knobs, crowding: crowding.cell }
  const worker = new Worker(new URL('./cpu-worker.ts', import.meta.url), { workerData })
  t.after(() => worker.terminate())
  const [module, jobBytes, held] = [import.meta.resolve('./sum-job.fixture.ts'), 4 << 20, []]
  for (let id = 0; id < 40; id++) {
    const input = new ArrayBuffer(jobBytes)
    worker.postMessage({ id, module, name: 'heldJob', input }, [input])
    held.push((await once(worker, 'message'))[0].output)
  }
  const garbage = Math.max(...held) - held[0]
  assert.ok(garbage <= knobs.workerMajorGarbageBytes + 3 * jobBytes, `${garbage} bytes of garbage`)
})
