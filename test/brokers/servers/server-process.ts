/** A broker's process group on loopback, which a test can kill, suspend and start again. */
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

const startMs = 180_000

const running = new Set<ServerProcess>()
process.once('exit', () => {
  for (const server of running) server.signal('SIGKILL')
})
// Detached groups do not receive the terminal's signals.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

export interface Command {
  readonly words: readonly string[]
  readonly env?: NodeJS.ProcessEnv
  /** Rejects until the server is ready. */
  probe(): Promise<unknown>
}

export class ServerProcess {
  readonly #command: Command
  readonly #log: string
  #child: ChildProcess | undefined
  #exited: Promise<unknown> = Promise.resolve()

  constructor(directory: string, name: string, command: Command) {
    this.#command = command
    this.#log = join(directory, `${name}.log`)
  }

  async start(): Promise<void> {
    const { words, env, probe } = this.#command
    const log = openSync(this.#log, 'a')
    const options = { env: { ...process.env, ...env }, detached: true }
    const child = spawn(words[0], words.slice(1), { ...options, stdio: ['ignore', log, log] })
    closeSync(log)
    this.#child = child
    running.add(this)
    this.#exited = new Promise((done) => child.once('exit', done).once('error', done)).then(() => running.delete(this))
    for (const deadline = Date.now() + startMs; ; await sleep(100)) {
      try {
        return void (await probe())
      } catch (cause) {
        if (running.has(this) && Date.now() < deadline) continue
        await this.kill()
        throw new Error(`${words[0]} did not start:\n${readFileSync(this.#log, 'utf8').slice(-3000)}`, { cause })
      }
    }
  }

  signal(name: NodeJS.Signals): void {
    if (running.has(this) && this.#child?.pid !== undefined) process.kill(-this.#child.pid, name)
  }

  /** One thread takes SIGSTOP for its process. Until that thread gets a core, the others go on serving. */
  async suspend(): Promise<void> {
    this.signal('SIGSTOP')
    while (hasActiveProcess(this.#child!.pid!)) await sleep(1)
  }

  async kill(): Promise<void> {
    this.signal('SIGKILL')
    await this.#exited
  }
}

/** Whether a process of the group is neither stopped nor a zombie. */
function hasActiveProcess(group: number): boolean {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .some((pid) => {
      let stat: string
      try {
        stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
      } catch {
        return false // It has just ended.
      }
      const [state, , itsGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
      return Number(itsGroup) === group && state !== 'T' && state !== 'Z'
    })
}
