/** Runs the command that prints a master key. */
import { exec } from 'node:child_process'
import { DbError } from '../../base/index.ts'

const timeoutMs = 30_000

/** Returns the standard output. Errors quote neither the command nor its output, which may hold secrets. */
export function runKeyCommand(command: string): Promise<Buffer> {
  return new Promise((done, fail) => {
    const options = { encoding: 'buffer', timeout: timeoutMs, killSignal: 'SIGKILL', maxBuffer: 1 << 16 } as const
    const child = exec(command, options, (error, output) => {
      if (error === null) return done(output)
      const cause = error.killed ? `it did not finish within ${timeoutMs / 1000} s` : `exit status ${error.code}`
      fail(new DbError('config_file_error', `the key command failed: ${cause}`, { hint: 'Run it by hand to see why.' }))
    })
    child.stdin?.end()
  })
}
