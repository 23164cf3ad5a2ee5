/**
 * Chooses among the hosts of a connection string: load_balance_hosts, target_session_attrs, and the second attempt of
 * sslmode=allow.
 *
 * Not here: connecting to one host (remote-channel.ts).
 */
import { DbError } from '../../base/index.ts'
import type { Random } from '../../io/index.ts'
import type { Host, RemoteAddress, SessionTarget } from '../../wire/pg-client/connection-string.ts'
import type { Channel } from './channel.ts'

type Connect<C> = (address: RemoteAddress, host: Host) => Promise<C>

/** Returns a session on the first suitable host. Throws the last host's error, or the first that no host can cure. */
export async function connectToAny<C extends Channel>(
  address: RemoteAddress,
  random: Random,
  connect: Connect<C>,
): Promise<C> {
  const remaining = [...address.hosts]
  const hosts = address.hosts.map(
    () => remaining.splice(address.shuffleHosts ? random.below(remaining.length) : 0, 1)[0],
  )
  const targets = address.sessionTarget === 'prefer-standby' ? (['standby', 'any'] as const) : [address.sessionTarget]
  let failure: unknown
  for (const target of targets) {
    for (const host of hosts) {
      try {
        return await checked(await connectTo(address, host, connect), host, target)
      } catch (error) {
        if (!(error instanceof DbError) || !error.retryable) throw error
        failure = error
      }
    }
  }
  throw failure
}

async function connectTo<C>(address: RemoteAddress, host: Host, connect: Connect<C>): Promise<C> {
  try {
    return await connect(address, host)
  } catch (error) {
    if (address.sslMode !== 'allow' || !(error instanceof DbError) || !error.sqlstate.startsWith('28')) throw error
    // If TLS is unavailable too, the rejection says more.
    return connect({ ...address, sslMode: 'require' }, host).catch((second: unknown) => {
      throw second instanceof DbError && second.code === 'connection_failure' ? error : second
    })
  }
}

async function checked<C extends Channel>(channel: C, { host, port }: Host, target: SessionTarget): Promise<C> {
  if (target === 'any') return channel
  try {
    const test = target.startsWith('read-')
      ? "pg_catalog.current_setting('transaction_read_only') = 'on'"
      : 'pg_catalog.pg_is_in_recovery()'
    const { rows } = await channel.query(`select ${test}`, [], true)
    if (rows[0][0] === (target === 'read-only' || target === 'standby')) return channel
    throw new DbError('connection_failure', `the server at ${host}:${port} is not ${target}`, {
      hint: 'Change target_session_attrs, or list another host.',
    })
  } catch (error) {
    await channel.close()
    throw error
  }
}
