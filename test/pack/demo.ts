/** `lattice demo` as a user's process, on free ports. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { environment, type Project, type Runtime } from './installed.ts'

export interface Demo extends AsyncDisposable {
  readonly child: ChildProcess
  /** Everything printed until it served. */
  readonly greeting: string
  /** The PostgreSQL port of each node. */
  readonly ports: readonly number[]
  /** Resolves to the exit status and signal once every process that holds its output has ended. */
  readonly closed: Promise<unknown[]>
}

export async function startDemo(project: Project, command: string, node: Runtime): Promise<Demo> {
  const free = ['pg', 'http', 'peer'].map((listener) => `--${listener} 127.0.0.1:0`).join(' ')
  const options = { cwd: project.directory, env: environment(node), shell: true, detached: true }
  const child = spawn(`exec ${command} ${free}`, options)
  const closed = once(child, 'close')
  let running = true
  let greeting = ''
  child.stderr.on('data', (chunk) => (greeting += chunk))
  await new Promise<void>((resolve, reject) => {
    child.stdout.on('data', (chunk) => (greeting += chunk).includes('Try:') && resolve())
    child.on('close', () => {
      running = false
      reject(new Error(`${command} ended:\n${greeting}`))
    })
  })
  const [url] = /postgres:\/\/\S+/.exec(greeting)!
  return {
    child,
    greeting,
    closed,
    ports: [...url.matchAll(/:(\d+)/g)].map(([, port]) => Number(port)),
    async [Symbol.asyncDispose]() {
      // The whole group, as a terminal does: npx runs the demo in a shell.
      if (running) process.kill(-child.pid!, 'SIGTERM')
      await closed
    },
  }
}
