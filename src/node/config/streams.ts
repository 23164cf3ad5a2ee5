/** Turns the settings of stream tables into options with a broker connector. */
import { DbError } from '../../base/index.ts'
import type { StreamOptions } from '../../database/index.ts'
import { brokerConnector, checkBrokerClient } from '../../io/node/brokers/index.ts'

export interface StreamSettings extends Omit<StreamOptions, 'broker'> {
  readonly broker?: string | undefined
}

/** Throws invalid_parameter_value, or feature_not_supported if the broker's client package is missing. */
export async function streamOptions(settings: StreamSettings): Promise<StreamOptions> {
  const { broker, peerName, publishBytesPerSecond, publishLogBytes, checksumSeconds } = settings
  const numbers = { publishBytesPerSecond, publishLogBytes, checksumSeconds }
  for (const [name, value] of Object.entries(numbers))
    if (value !== undefined && !(Number.isFinite(value) && value >= 1))
      throw new DbError('invalid_parameter_value', `the option "${name}" must be a number of at least 1, not ${value}`)
  if (broker !== undefined) await checkBrokerClient(broker)
  return { ...numbers, peerName, broker: broker === undefined ? undefined : brokerConnector(broker) }
}
