/** A single Kafka node in KRaft mode. Maven downloads its jars once, into the temporary directory. */
import { execFile, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../../cluster/process-cluster.ts'
import { type Certificates, type LaunchOptions, password, type Recipe, user, userInfo } from './launcher.ts'

const run = promisify(execFile)
const version = '4.4.0'
const jars = join(tmpdir(), `lattice-kafka-${version}`)

export function kafkaMissing(): boolean {
  return spawnSync('sh', ['-c', `command -v ${existsSync(jars) ? 'java' : 'mvn'}`]).status !== 0
}

export async function downloadKafka(): Promise<void> {
  if (existsSync(jars)) return
  const staging = mkdtempSync(`${jars}-`)
  const dependencies = [
    ['org.apache.kafka', 'kafka_2.13', version],
    ['org.slf4j', 'slf4j-simple', '1.7.36'],
  ].map((coordinates) => `<dependency>${artifact(coordinates)}</dependency>`)
  const project = `<modelVersion>4.0.0</modelVersion>${artifact(['local', 'kafka', '1'])}`
  const pom = join(staging, 'pom.xml')
  writeFileSync(pom, `<project>${project}<dependencies>${dependencies.join('')}</dependencies></project>`)
  try {
    const goal = ['dependency:copy-dependencies', '-DincludeScope=runtime', `-DoutputDirectory=${staging}/lib`]
    await run('mvn', ['-q', '-B', '-f', pom, ...goal])
    if (!existsSync(jars)) renameSync(join(staging, 'lib'), jars)
  } finally {
    rmSync(staging, { recursive: true })
  }
}

function artifact([group, name, release]: string[]): string {
  return `<groupId>${group}</groupId><artifactId>${name}</artifactId><version>${release}</version>`
}

export async function kafka({ directory, tls, maxMessageBytes, benchmark }: LaunchOptions): Promise<Recipe> {
  await downloadKafka()
  const [port, controller, secure] = [await freePort(), await freePort(), await freePort()]
  const listeners = `PLAINTEXT://127.0.0.1:${port}${tls ? `,SASL_SSL://127.0.0.1:${secure}` : ''}`
  const settings = {
    'process.roles': 'broker,controller',
    'node.id': 1,
    'controller.quorum.voters': `1@127.0.0.1:${controller}`,
    'controller.listener.names': 'CONTROLLER',
    listeners: `${listeners},CONTROLLER://127.0.0.1:${controller}`,
    'advertised.listeners': listeners,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL',
    'log.dirs': join(directory, 'data'),
    'log.cleaner.dedupe.buffer.size': 2 << 20,
    'offsets.topic.replication.factor': 1,
    // A killed broker can register again only after its session has expired.
    'broker.session.timeout.ms': 6000,
    'broker.heartbeat.interval.ms': 500,
    ...(maxMessageBytes && { 'message.max.bytes': maxMessageBytes }),
    ...(tls && security(directory, tls)),
  }
  const file = join(directory, 'server.properties')
  writeFileSync(
    file,
    Object.entries(settings)
      .map(([name, value]) => `${name}=${value}\n`)
      .join(''),
  )
  const quickStart = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']
  const classPath = ['-Xmx512m', '-cp', `${jars}/*`]
  const scram = tls ? ['--add-scram', `SCRAM-SHA-512=[name=${user},password=${password}]`] : []
  const format = ['kafka.tools.StorageTool', 'format', '-g', '-t', 'MkU3OEVBNTcwNTJENDM2Qk', '-c', file, ...scram]
  await run('java', [...quickStart, ...classPath, ...format])

  const { Admin } = await import('@platformatic/kafka')
  const administer = async <T>(use: (admin: InstanceType<typeof Admin>, topics: string[]) => Promise<T>) => {
    const admin = new Admin({ clientId: 'test', bootstrapBrokers: [`127.0.0.1:${port}`], retries: 0 })
    try {
      return await use(admin, await admin.listTopics())
    } finally {
      await admin.close()
    }
  }
  const highWatermark = [{ partition: 0, offset: -1n }]
  return {
    url: tls
      ? `kafka://${userInfo}@127.0.0.1:${secure}?${tls.query}&sasl=scram-sha-512`
      : `kafka://127.0.0.1:${port}?tls=false`,
    words: ['java', ...(benchmark ? [] : quickStart), ...classPath, 'kafka.Kafka', file],
    probe: () => administer(async () => {}),
    purge: () =>
      administer(async (admin, topics) => {
        await admin.deleteRecords({ topics: topics.map((name) => ({ name, partitions: highWatermark })) })
      }),
    deleteTopics: () => administer((admin, topics) => admin.deleteTopics({ topics })),
  }
}

function security(directory: string, { ca, cert, key }: Certificates): Record<string, string> {
  const keystore = join(directory, 'keystore.pem')
  writeFileSync(keystore, `${readFileSync(key)}\n${readFileSync(cert)}`)
  const module = 'org.apache.kafka.common.security'
  return {
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512',
    'listener.name.sasl_ssl.plain.sasl.jaas.config': `${module}.plain.PlainLoginModule required user_${user}="${password}";`,
    'listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config': `${module}.scram.ScramLoginModule required;`,
    'listener.name.sasl_ssl.ssl.client.auth': 'required',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': keystore,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': ca,
  }
}
