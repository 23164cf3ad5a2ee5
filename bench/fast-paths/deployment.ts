/** Real nodes whose knobs change while they run, so that each data set is loaded once. */
import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { SystemName } from '../figures.ts'
import type { Row } from '../report.ts'
import { psql, startSystem } from '../systems.ts'
import type { Application, Session } from './applications.ts'

export interface Shape {
  readonly system: SystemName
  readonly threads?: number
  readonly cacheMiB?: number
}

export interface Deployment extends AsyncDisposable {
  /** Loads the application into a database of its own, and returns its URL. */
  load(name: string, application: Application): Promise<string>
  /** Takes the syntax of LATTICE_KNOBS. Returns the probes that the main threads have reached since the last call. */
  setKnobs(values: string): Promise<string[]>
  cpuSeconds(): number
}

export async function deploy({ system: name, threads, cacheMiB }: Shape): Promise<Deployment> {
  await using cleanup = new AsyncDisposableStack()
  const sockets = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'bench-knobs-'))).path
  process.env.BENCH_KNOB_SOCKETS = sockets
  process.env.NODE_OPTIONS = `--import=${import.meta.resolve('./preload.ts')}`
  const system = cleanup.use(await startSystem(name, threads ? ['--threads', String(threads)] : [], cacheMiB))
  // Otherwise the leases would follow the only client.
  if (name === 'three-nodes') await psql(system.url, ['alter system set lattice.auto_rebalance = off'])
  // Without workers, the other threads add only the noise of compaction and of V8's compiler.
  const cpuSeconds = threads ? system.cpuSeconds : system.mainThreadSeconds
  // A shared plan would serve both sides of a comparison, and a moved query would escape the main thread's CPU time.
  const fixed = name === 'standalone' && !threads ? 'sharedPlans=false,movedQueries=false' : ''
  const setKnobs = async (values: string): Promise<string[]> => {
    const line = `${[fixed, values].filter(Boolean).join(',')}\n`
    const responses = readdirSync(sockets).map((pid) => text(connect(join(sockets, pid)).end(line)))
    return (await Promise.all(responses)).flatMap((probes) => probes.split(','))
  }
  await setKnobs('')
  const owned = cleanup.move()
  return {
    setKnobs,
    cpuSeconds,
    async load(database, application) {
      await psql(system.url, [`create database ${database}`])
      const url = new URL(database, system.url).href
      await application.load(url)
      return url
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  }
}

export type Comparison = Pick<Row, 'ours' | 'rounds' | 'peer'>

/**
 * Returns the CPU milliseconds of an operation, with the default knobs and with `values`. Each side has its own session, and so
 * its own plans. They take short turns, so that drift affects both. The result is the round with the median ratio.
 */
export async function compare(
  { setKnobs, cpuSeconds }: Deployment,
  open: () => Promise<Session>,
  values: string,
  seconds: number,
): Promise<Comparison> {
  await using on = await open()
  await using off = await open()
  const rounds: number[][] = []
  for (const end = performance.now() + 1000 * seconds; rounds.length < 9 || performance.now() < end;) {
    const costs = [0, 0]
    for (const side of rounds.length % 2 === 0 ? [0, 1] : [1, 0]) {
      await setKnobs(['', values][side])
      const before = cpuSeconds()
      const count = await [on, off][side].turn()
      costs[side] = (1000 * (cpuSeconds() - before)) / count
    }
    rounds.push(costs)
  }
  await setKnobs('')
  const warm = rounds.slice(rounds.length >> 2).sort((a, b) => a[1] / a[0] - b[1] / b[0])
  const [ours, peer] = warm[warm.length >> 1]
  return { ours, peer, rounds: warm.map(([cost]) => cost) }
}
