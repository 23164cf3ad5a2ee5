/** Connectors for Kafka, RabbitMQ streams, NATS JetStream and LatticeDB nodes (docs/reference/brokers.md). */
import { DbError } from '../../../base/index.ts'
import type { Broker, BrokerConnector } from '../../broker.ts'
import { type BrokerKind, type BrokerUrl, parseBrokerUrl } from './broker-url.ts'
import { CallScope } from './call-scope.ts'
import { type Driver, type HostRotation, openBroker } from './driver.ts'

/** Each driver imports its client packages, which are optional peer dependencies. */
const drivers: Record<BrokerKind, { readonly packages: string; load(): Promise<{ driver: Driver }> }> = {
  kafka: { packages: '@platformatic/kafka', load: () => import('./kafka.ts') },
  amqp: { packages: 'amqplib', load: () => import('./rabbitmq.ts') },
  nats: { packages: '@nats-io/transport-node @nats-io/jetstream', load: () => import('./nats.ts') },
  http: { packages: 'latticedb', load: () => import('./http.ts') },
}

/**
 * Returns the connector for a broker URL without connecting. Throws invalid_parameter_value for a bad URL.
 *
 *   const broker = await brokerConnector('nats://app:secret@127.0.0.1:4222?group=shop').connect()
 */
export function brokerConnector(text: string): BrokerConnector {
  const url = parseBrokerUrl(text)
  const rotation = { next: 0 }
  return { address: url.address, connect: () => connect(url, rotation) }
}

/** Rejects with feature_not_supported, naming the install command, if the URL's client package is missing. */
export async function checkBrokerClient(text: string): Promise<void> {
  await loadDriver(parseBrokerUrl(text))
}

async function connect(url: BrokerUrl, rotation: HostRotation): Promise<Broker> {
  const driver = await loadDriver(url)
  return openBroker(driver, new CallScope(url, driver.classify), rotation)
}

async function loadDriver({ kind }: BrokerUrl): Promise<Driver> {
  const { packages, load } = drivers[kind]
  try {
    return (await load()).driver
  } catch (cause) {
    const { code = '', message } = cause as NodeJS.ErrnoException
    const reason = code.endsWith('MODULE_NOT_FOUND') ? 'is not installed' : `failed to load (${message})`
    throw new DbError(
      'feature_not_supported',
      `the ${kind}:// broker client ${reason}: run "npm install ${packages}"`,
      {
        cause,
      },
    )
  }
}
