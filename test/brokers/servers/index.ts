/**
 * Real brokers on loopback, for tests and benchmarks.
 *
 *   test('…', { skip: missingBroker('nats') }, async () => {
 *     const server = await startBroker('nats', directory)
 */
import { mkdirSync } from 'node:fs'
import { resolve } from 'node:path'
import { kafka, kafkaMissing } from './kafka.ts'
import { lattice } from './lattice.ts'
import { writeCertificates } from './launcher.ts'
import { nats, natsMissing } from './nats.ts'
import { rabbitmq, rabbitmqMissing } from './rabbitmq.ts'
import { ServerProcess } from './server-process.ts'

const recipes = { kafka, rabbitmq, nats, http: lattice }
const missing = { kafka: kafkaMissing, rabbitmq: rabbitmqMissing, nats: natsMissing, http: () => false }

export type ServerKind = keyof typeof recipes

export interface BrokerServer {
  /** Stays the same across restarts. Append parameters as `&group=NAME`. */
  readonly url: string
  /** SIGKILL. The data stays. */
  kill(): Promise<void>
  /** Kills the broker if it runs, and resolves once it serves again. */
  restart(): Promise<void>
  /** SIGSTOP: connections stay open and nothing responds. */
  suspend(): Promise<void>
  resume(): void
  /** Drops all messages. RabbitMQ and LatticeDB can only delete the topics. */
  purge(): Promise<void>
  /** Deletes all topics, so that offsets start again. */
  deleteTopics(): Promise<void>
  /** RabbitMQ only: raises or clears a memory alarm, which blocks publishers. */
  setAlarm?(raised: boolean): Promise<void>
  stop(): Promise<void>
}

export interface ServerOptions {
  /** Requires TLS and a password, and a client certificate except from LatticeDB. */
  readonly secure?: boolean
  /** Lowers the broker's message limit. LatticeDB's is fixed. */
  readonly maxMessageBytes?: number
  /** Prefers peak speed to a fast start. */
  readonly benchmark?: boolean
}

/** Returns the reason to skip a test, or false. */
export function missingBroker(kind: ServerKind): string | false {
  return missing[kind]() && `${kind} is not installed`
}

export async function startBroker(kind: ServerKind, dir: string, options: ServerOptions = {}): Promise<BrokerServer> {
  const { secure, maxMessageBytes, benchmark = false } = options
  const directory = resolve(dir)
  mkdirSync(directory, { recursive: true })
  const tls = secure ? await writeCertificates(directory) : undefined
  const recipe = await recipes[kind]({ directory, tls, maxMessageBytes, benchmark })
  const server = new ServerProcess(directory, kind, recipe)
  const stop = async () => {
    await server.kill()
    await recipe.release?.()
  }
  await server.start().catch((error) => stop().then(() => Promise.reject(error)))
  return {
    url: recipe.url,
    kill: () => server.kill(),
    restart: () => server.kill().then(() => server.start()),
    suspend: () => server.suspend(),
    resume: () => server.signal('SIGCONT'),
    purge: recipe.purge,
    deleteTopics: recipe.deleteTopics,
    setAlarm: recipe.setAlarm,
    stop,
  }
}
