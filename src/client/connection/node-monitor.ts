/**
 * The client's failure detector. It checks the nodes that it has connections to, and breaks those connections when their node
 * is silent or unavailable and another is well. The SDKs in other languages follow the same rules: docs/reference/sdks.md.
 */
import { DbError, knobs, probe } from '../../base/index.ts'
import { type Io, PeriodicTask } from '../../io/index.ts'
import type { Host } from '../../wire/pg-client/connection-string.ts'
import { NodeCheck } from './node-check.ts'

/** Watches a connection to a host, until the returned function is called. */
export type Watch = (host: Host, sever: (error: DbError) => void) => () => void

interface Connection {
  readonly host: Host
  readonly hosts: () => readonly Host[]
  readonly sever: (error: DbError) => void
}

/** Deadline: the time between two checks of a node. */
const roundMs = 250

const nameOf = ({ host, port }: Host): string => `${host}:${port}`

export class NodeMonitor {
  readonly #io: Io
  readonly #checks = new Map<string, NodeCheck>()
  readonly #connections = new Set<Connection>()
  readonly #task: PeriodicTask
  #nearestMs = Number.POSITIVE_INFINITY
  #rounds = 0

  constructor(io: Io) {
    this.#io = io
    const periodMs = (): number => (this.#connections.size > 0 ? roundMs : Number.POSITIVE_INFINITY)
    this.#task = new PeriodicTask(io, 'node checks', periodMs, () => this.#round(), { bestEffort: true })
  }

  /** @param hosts returns the hosts that the watched connections could use */
  among(hosts: () => readonly Host[]): Watch {
    return (host, sever) => {
      const connection = { host, hosts, sever }
      this.#connections.add(connection)
      this.#task.start(roundMs)
      return () => void this.#connections.delete(connection)
    }
  }

  /** Returns 0 for a host that is well or unknown, 1 for one that sheds clients, and 2 for one that is unavailable. */
  sickness(host: Host): number {
    const condition = this.#checks.get(nameOf(host))?.condition
    return condition === 'unavailable' ? 2 : Number(condition === 'shedding')
  }

  /** Whether the host is in another region than the client. */
  isFar(host: Host): boolean {
    return (this.#checks.get(nameOf(host))?.roundTripMs ?? 0) > this.#nearestMs + knobs.nearNodeMs
  }

  /** Moves sick hosts to the end. */
  ordered(hosts: readonly Host[]): Host[] {
    return hosts.toSorted((a, b) => this.sickness(a) - this.sickness(b))
  }

  close(): void {
    void this.#task.stop()
    for (const check of this.#checks.values()) check.close()
  }

  #checkOf(host: Host): NodeCheck {
    const check = this.#checks.get(nameOf(host)) ?? new NodeCheck(this.#io, host)
    this.#checks.set(nameOf(host), check)
    return check
  }

  #round(): void {
    const [due, known] = [new Set<NodeCheck>(), new Set<NodeCheck>()]
    // A node that was busy when it was measured looks far, and then has no connection that would keep it checked.
    const checksFar = ++this.#rounds % knobs.farNodeChecks === 0
    for (const [hostsOf, connections] of Map.groupBy(this.#connections, ({ hosts }) => hosts)) {
      const hosts = hostsOf()
      if (hosts.length < 2 || hosts.some(({ host }) => host.startsWith('/'))) continue
      const checks = hosts.map((host) => this.#checkOf(host))
      const used = connections.map(({ host }) => this.#checkOf(host))
      const isInDoubt = used.some(({ isSuspect }) => isSuspect)
      for (const check of [...checks, ...used]) {
        known.add(check)
        if (isInDoubt || check.isSuspect || check.roundTripMs === undefined || used.includes(check)) due.add(check)
      }
      if (checksFar)
        for (const host of hosts.filter((one) => this.isFar(one))) {
          probe('farNodeChecked')
          due.add(this.#checkOf(host))
        }
      if (checks.some(({ condition, missedRounds }) => condition === 'well' && missedRounds <= 2))
        for (const connection of connections) if (this.sickness(connection.host) === 2) this.#sever(connection)
    }
    for (const [name, check] of this.#checks) {
      if (due.has(check)) check.check()
      else check.close()
      if (!known.has(check)) this.#checks.delete(name)
    }
    this.#nearestMs = Math.min(...[...known].flatMap(({ roundTripMs }) => roundTripMs ?? []))
  }

  #sever(connection: Connection): void {
    probe('silentNodeLeft')
    this.#connections.delete(connection)
    const message = `the node at ${nameOf(connection.host)} is silent or unavailable`
    connection.sever(new DbError('connection_failure', message, { hint: 'Retry: a new session uses another node.' }))
  }
}
