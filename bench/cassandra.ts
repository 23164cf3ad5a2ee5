/**
 * Three Cassandra nodes on 127.0.0.1 to 127.0.0.3, and cassandra-driver connected to them. The commit log syncs before
 * each acknowledgement; the other settings that affect speed are Cassandra's defaults.
 *
 * Not here: what is measured (quorum-throughput.ts).
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { freePort } from '../test/cluster/process-cluster.ts'

export const cassandraVersion = '5.0.9'
const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3']
const readyMs = 240_000

/** The part of cassandra-driver that is used. The package is installed only for the benchmark. */
interface Driver {
  readonly Client: new (options: object) => DriverClient
  readonly types: { readonly consistencies: Record<string, number> }
}

interface DriverClient {
  readonly hosts: { values(): { isUp(): boolean }[] }
  connect(): Promise<void>
  execute(text: string, values?: unknown[], options?: object): Promise<{ rows: Record<string, unknown>[] }>
  shutdown(): Promise<void>
}

export interface CassandraCluster {
  readonly pids: readonly number[]
  define(statement: string): Promise<unknown>
  /** Runs a prepared statement, which the driver routes to a replica. */
  query(text: string, values: unknown[], level: string): Promise<{ rows: Record<string, unknown>[] }>
  stop(): Promise<void>
}

interface Ports {
  readonly storage: number
  readonly client: number
}

const jars = join(import.meta.dirname, `../.tmp/cassandra-${cassandraVersion}`)
const lib = join(jars, 'lib')

/** Names the missing program, if Cassandra cannot run here. */
export function missingForCassandra(): string | undefined {
  if (spawnSync('java', ['-version']).status !== 0) return 'Java 17 is not installed (apt-get install openjdk-17-jre)'
  if (existsSync(lib) || spawnSync('mvn', ['-version']).status === 0) return undefined
  return 'Maven is not installed (apt-get install maven)'
}

function fetchJars(): void {
  if (existsSync(lib)) return
  process.stderr.write(`Fetching Cassandra ${cassandraVersion} into ${jars}\n`)
  mkdirSync(jars, { recursive: true })
  const artifact = (group: string, name: string, version: string): string =>
    `<groupId>${group}</groupId><artifactId>${name}</artifactId><version>${version}</version>`
  const dependency = `<dependency>${artifact('org.apache.cassandra', 'cassandra-all', cassandraVersion)}</dependency>`
  writeFileSync(
    join(jars, 'pom.xml'),
    `<project><modelVersion>4.0.0</modelVersion>${artifact('local', 'peer', '1')}<dependencies>${dependency}</dependencies></project>`,
  )
  const args = ['-q', '-B', 'dependency:copy-dependencies', '-DincludeScope=runtime', '-DoutputDirectory=partial']
  if (spawnSync('mvn', args, { cwd: jars, stdio: ['ignore', 2, 2] }).status !== 0)
    throw new Error(`Maven could not fetch Cassandra ${cassandraVersion}`)
  renameSync(join(jars, 'partial'), lib)
}

/** Every node is a seed with a fixed token, so all can start at once. */
function configuration(index: number, ports: Ports): string {
  const token = -(2n ** 63n) + 1n + (BigInt(index) * 2n ** 64n) / BigInt(hosts.length)
  return `cluster_name: bench
num_tokens: 1
initial_token: '${token}'
auto_bootstrap: false
partitioner: org.apache.cassandra.dht.Murmur3Partitioner
endpoint_snitch: SimpleSnitch
commitlog_sync: batch
listen_address: ${hosts[index]}
rpc_address: ${hosts[index]}
storage_port: ${ports.storage}
native_transport_port: ${ports.client}
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters: [{seeds: "${hosts.map((host) => `${host}:${ports.storage}`).join(',')}"}]
crypto_provider:
  - class_name: org.apache.cassandra.security.JREProvider
`
}

/** Without a configuration, Logback prints debug messages, which would slow Cassandra down. */
const logging = `<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender"><encoder><pattern>%d %level %msg%n</pattern></encoder></appender>
  <root level="WARN"><appender-ref ref="out"/></root>
</configuration>`

const openedPackages = [
  ...['io', 'nio', 'net', 'lang', 'lang.reflect', 'lang.module'].map((name) => `java.base/java.${name}`),
  ...['util', 'util.concurrent', 'util.concurrent.atomic'].map((name) => `java.base/java.${name}`),
  ...['misc', 'ref', 'loader', 'reflect', 'math', 'module'].map((name) => `java.base/jdk.internal.${name}`),
  'java.base/sun.nio.ch',
  'java.rmi/sun.rmi.registry',
  'java.rmi/sun.rmi.server',
  'java.sql/java.sql',
  'jdk.management/com.sun.management.internal',
]

function startNode(home: string, index: number, ports: Ports, heap: string): ChildProcess {
  mkdirSync(join(home, 'triggers'), { recursive: true })
  writeFileSync(join(home, 'cassandra.yaml'), configuration(index, ports))
  writeFileSync(join(home, 'logback.xml'), logging)
  const args = [
    `-Xmx${heap}`,
    '-XX:+UseG1GC',
    ...openedPackages.map((name) => `--add-opens=${name}=ALL-UNNAMED`),
    `-javaagent:${join(lib, 'jamm-0.4.0.jar')}`,
    `-Dlogback.configurationFile=${join(home, 'logback.xml')}`,
    '-Dcassandra-foreground=yes',
    `-Dcassandra.config=${pathToFileURL(join(home, 'cassandra.yaml'))}`,
    `-Dcassandra.storagedir=${join(home, 'data')}`,
    `-Dcassandra.triggers_dir=${join(home, 'triggers')}`,
    '-Dcassandra.skip_wait_for_gossip_to_settle=0',
    '-Dcassandra.ring_delay_ms=1000',
    ...['-cp', join(lib, '*'), 'org.apache.cassandra.service.CassandraDaemon'],
  ]
  const log = openSync(join(home, 'log'), 'w')
  const child = spawn('java', args, { cwd: home, stdio: ['ignore', log, log] })
  closeSync(log)
  process.once('exit', () => child.kill('SIGKILL'))
  return child
}

/** Returns undefined until the driver has a connection to every node. */
async function connectToAll(driver: Driver, port: number): Promise<DriverClient | undefined> {
  const client = new driver.Client({
    contactPoints: hosts,
    protocolOptions: { port },
    localDataCenter: 'datacenter1',
    monitorReporting: { enabled: false },
    socketOptions: { readTimeout: 60_000 },
  })
  const connected = await client.connect().then(
    () => client.hosts.values().filter((host) => host.isUp()).length === hosts.length,
    () => false,
  )
  if (connected) return client
  await client.shutdown()
  return undefined
}

/** @param heap the JVM's maximum, such as `2g`. */
export async function startCassandra(directory: string, heap: string): Promise<CassandraCluster> {
  fetchJars()
  const driver: Driver = createRequire(import.meta.url)('cassandra-driver')
  const ports = { storage: await freePort(), client: await freePort() }
  const homes = hosts.map((host) => join(directory, `cassandra-${host}`))
  const children = homes.map((home, i) => startNode(home, i, ports, heap))
  const hasEnded = (child: ChildProcess): boolean => child.exitCode !== null || child.signalCode !== null
  const kill = (): Promise<unknown> =>
    Promise.all(children.map((child) => hasEnded(child) || (child.kill('SIGKILL') && once(child, 'exit'))))
  const deadline = performance.now() + readyMs
  while (performance.now() < deadline && !children.some(hasEnded)) {
    await setTimeout(1000)
    const client = await connectToAll(driver, ports.client)
    if (client === undefined) continue
    return {
      pids: children.map((child) => child.pid!),
      define: (statement) => client.execute(statement),
      query: (text, values, level) =>
        client.execute(text, values, { prepare: true, consistency: driver.types.consistencies[level] }),
      async stop() {
        await client.shutdown()
        await kill()
      },
    }
  }
  const log = readFileSync(join(homes[Math.max(0, children.findIndex(hasEnded))], 'log'), 'utf8')
  await kill()
  throw new Error(`Cassandra did not start:\n${log.slice(-3000)}`)
}
