/** A single NATS server with JetStream. */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { StreamAPI } from '@nats-io/jetstream'
import { freePort } from '../../cluster/process-cluster.ts'
import { type LaunchOptions, password, type Recipe, user, userInfo } from './launcher.ts'

export const natsServer = [...(process.env.PATH ?? '').split(':'), '/usr/sbin']
  .map((directory) => join(directory, 'nats-server'))
  .find(existsSync)

export const natsMissing = () => natsServer === undefined

export async function nats({ directory, tls, maxMessageBytes }: LaunchOptions): Promise<Recipe> {
  const listen = `127.0.0.1:${await freePort()}`
  const settings = {
    listen,
    jetstream: { store_dir: join(directory, 'data') },
    max_payload: maxMessageBytes,
    authorization: tls && { user, password },
    tls: tls && { ca_file: tls.ca, cert_file: tls.cert, key_file: tls.key, verify: true },
  }
  const file = join(directory, 'nats.conf')
  writeFileSync(file, JSON.stringify(settings, undefined, 2))

  const { connect } = await import('@nats-io/transport-node')
  const { managerOf } = await import('../../../src/io/node/brokers/nats.ts')
  const access = tls && { user, pass: password, tls: { caFile: tls.ca, certFile: tls.cert, keyFile: tls.key } }
  const eachStream = async (use: (streams: StreamAPI, name: string) => Promise<unknown>) => {
    const connection = await connect({ servers: listen, reconnect: false, ...access })
    try {
      const { streams } = await managerOf(connection)
      for await (const name of streams.names()) await use(streams, name)
    } finally {
      await connection.close()
    }
  }
  return {
    url: tls ? `nats://${userInfo}@${listen}?${tls.query}` : `nats://${listen}?tls=false`,
    words: [natsServer!, '-c', file],
    probe: () => eachStream(async () => {}),
    purge: () => eachStream((streams, name) => streams.purge(name)),
    deleteTopics: () => eachStream((streams, name) => streams.delete(name)),
  }
}
