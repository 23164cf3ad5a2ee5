/** A process that runs a job without file descriptors, with a new worker and an old one, and then with some. */
import { closeSync, openSync } from 'node:fs'
import { devNull } from 'node:os'
import { WorkerPool } from './worker-pool.ts'

const pool = new WorkerPool(1)
const codes: string[] = []
for (const version of [1, 2]) {
  const module = new URL(`./sum-job.fixture.ts?${version}`, import.meta.url).href
  const run = () => pool.run(module, 'failingJob', undefined, []).catch(({ code }) => codes.push(code))
  const taken: number[] = []
  try {
    for (;;) taken.push(openSync(devNull, 'r'))
  } catch {
    await run()
  }
  for (const descriptor of taken) closeSync(descriptor)
  await run()
}
process.stdout.write(codes.join(' '))
await pool.stop()
