/** Loaded into each measured node. It sets knobs on request, and returns the probes that were reached since the last request. */
import { createServer } from 'node:net'
import { join } from 'node:path'
import { BroadcastChannel, isMainThread } from 'node:worker_threads'
import { parseKnobs, probeCounts, setKnobs } from '../../src/base/index.ts'

const threads = new BroadcastChannel('knobs')
threads.onmessage = ({ data }) => setKnobs(data)
threads.unref()

if (isMainThread) {
  const server = createServer((socket) =>
    socket.once('data', (line) => {
      const values = parseKnobs(line.toString().trim())
      setKnobs(values)
      threads.postMessage(values)
      socket.end([...probeCounts.keys()].join())
      probeCounts.clear()
    }),
  )
  server.listen(join(process.env.BENCH_KNOB_SOCKETS!, String(process.pid))).unref()
}
