/** A single node of Debian's RabbitMQ, with a port mapper of its own. */
import { execFile } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../../cluster/process-cluster.ts'
import { type LaunchOptions, password, type Recipe, user, userInfo } from './launcher.ts'
import { ServerProcess } from './server-process.ts'

const run = promisify(execFile)
const bin = '/usr/lib/rabbitmq/bin'

export const rabbitmqMissing = () => !existsSync(`${bin}/rabbitmq-server`)

export async function rabbitmq({ directory, tls, maxMessageBytes }: LaunchOptions): Promise<Recipe> {
  const [port, secure, mapper, distribution] = [await freePort(), await freePort(), await freePort(), await freePort()]
  const settings = {
    'listeners.tcp.1': `127.0.0.1:${port}`,
    default_user: user,
    default_pass: password,
    ...(maxMessageBytes && { max_message_size: maxMessageBytes }),
    ...(tls && {
      'listeners.ssl.1': `127.0.0.1:${secure}`,
      'ssl_options.cacertfile': tls.ca,
      'ssl_options.certfile': tls.cert,
      'ssl_options.keyfile': tls.key,
      'ssl_options.verify': 'verify_peer',
      'ssl_options.fail_if_no_peer_cert': true,
    }),
  }
  const env = {
    HOME: directory,
    ERL_EPMD_ADDRESS: '127.0.0.1',
    ERL_EPMD_PORT: String(mapper),
    ERL_AFLAGS: '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1} +sbwt none +sbwtdcpu none +sbwtdio none',
    ERL_CRASH_DUMP: join(directory, 'erl_crash.dump'),
    RABBITMQ_NODENAME: 'broker@localhost',
    RABBITMQ_DIST_PORT: String(distribution),
    RABBITMQ_CONFIG_FILE: join(directory, 'rabbitmq.conf'),
    RABBITMQ_ENABLED_PLUGINS_FILE: join(directory, 'plugins'),
    RABBITMQ_MNESIA_BASE: join(directory, 'data'),
    RABBITMQ_LOG_BASE: join(directory, 'logs'),
  }
  writeFileSync(env.RABBITMQ_ENABLED_PLUGINS_FILE, '[].\n')
  writeFileSync(
    env.RABBITMQ_CONFIG_FILE,
    Object.entries(settings)
      .map(([name, value]) => `${name} = ${value}\n`)
      .join(''),
  )
  const options = { env: { ...process.env, ...env } }
  // A port mapper that RabbitMQ starts would outlive it.
  const epmd = new ServerProcess(directory, 'epmd', {
    words: ['epmd'],
    env,
    probe: () => run('epmd', ['-names'], options),
  })
  await epmd.start()

  const { connect } = await import('amqplib')
  const plainUrl = `amqp://${userInfo}@127.0.0.1:${port}`
  const deleteTopics = async () => {
    const { stdout } = await run(`${bin}/rabbitmqctl`, ['list_queues', '--silent', 'name'], options)
    const connection = await connect(plainUrl)
    const channel = await connection.createChannel()
    for (const name of stdout.split('\n').filter(Boolean)) await channel.deleteQueue(name)
    await connection.close()
  }
  return {
    url: tls ? `amqps://${userInfo}@127.0.0.1:${secure}?${tls.query}` : `${plainUrl}?replicas=1`,
    words: [`${bin}/rabbitmq-server`],
    env,
    probe: async () => (await connect(plainUrl)).close(),
    purge: deleteTopics,
    deleteTopics,
    async setAlarm(raised) {
      await run(`${bin}/rabbitmqctl`, ['set_vm_memory_high_watermark', raised ? '0.000001' : '0.4'], options)
    },
    release: () => epmd.kill(),
  }
}
