/** The unit of statfs's block counts is `frsize`. `bsize` is a preferred transfer size: 1 MiB on Docker Desktop's mounts. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

const usualBytes = 4096
const asked = new Map<string, Promise<number>>()

/** Node 26.0 omits `frsize`, so stat(1) is asked once if `bsize` is unusual. */
export async function blockBytes(path: string, { bsize, frsize }: { bsize: number; frsize?: number }): Promise<number> {
  if (frsize !== undefined || bsize <= usualBytes || process.platform !== 'linux') return frsize || bsize
  if (!asked.has(path)) {
    const printed = promisify(execFile)('stat', ['-f', '-c', '%S', '--', path], { timeout: 5000 })
    asked.set(
      path,
      printed.then(
        ({ stdout }) => Number(stdout) || bsize,
        () => bsize,
      ),
    )
  }
  return asked.get(path)!
}
