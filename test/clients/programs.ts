/** Small programs that use the library, each in a process of its own. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { testFlags } from '../runner/process.ts'

const client = new URL('../../src/client/', import.meta.url)
/** The library loads on first use, so that a program can change its process before. */
const prelude = `import assert from 'node:assert/strict'
import fs from 'node:fs'
const open = async (...args) => (await import('${client}index.ts')).open(...args)
const createPool = async (...args) => (await import('${client}pg.ts')).createPool(...args)
process.once('SIGUSR2', () => console.error('kept alive by', process.getActiveResourcesInfo()))
`

const execArgv = [
  // They share the tests' compile cache, and have no background compiler, with which Node can deadlock as it exits.
  ...testFlags,
  // A planted bug applies to the programs too.
  ...(process.env.PLANT ? ['--import', import.meta.resolve('../sim/negative/planted-import.ts')] : []),
]

/** A temporary working directory. Disposal kills its programs and removes it. */
export class Programs implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'lattice-programs-'))
  readonly data = join(this.directory, 'data')
  readonly #exits = new Map<ChildProcess, Promise<unknown>>()

  start(source: string): ChildProcess {
    const file = join(this.directory, `program-${this.#exits.size}.mjs`)
    writeFileSync(file, prelude + source)
    const { NODE_TEST_CONTEXT: _, ...env } = process.env
    const child = fork(file, { cwd: this.directory, execArgv, env, silent: true, timeout: 900_000 })
    this.#exits.set(child, once(child, 'exit'))
    return child
  }

  /** Returns the output. Throws unless the program exits by itself, with status 0. */
  async run(source: string): Promise<string> {
    const child = this.start(source)
    const timers = [setTimeout(() => child.kill('SIGUSR2'), 295_000), setTimeout(() => child.kill(), 300_000)]
    const [output, errors] = await Promise.all([text(child.stdout!), text(child.stderr!), this.#exits.get(child)])
    for (const timer of timers) clearTimeout(timer)
    if (child.exitCode !== 0) throw new Error(`ended with ${child.exitCode ?? child.signalCode}\n${output}\n${errors}`)
    return output.trim()
  }

  async kill(child: ChildProcess): Promise<void> {
    child.kill('SIGKILL')
    await this.#exits.get(child)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#exits.keys()) await this.kill(child)
    rmSync(this.directory, { recursive: true })
  }
}
