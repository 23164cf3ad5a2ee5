/**
 * Commands that act on one node. The stores of `--processes` share a port, a configuration and a key, and a client cannot
 * choose among them, so there a command acts on every store of the host.
 */
import { DbError } from '../../../base/index.ts'
import type { Database } from './database.ts'

const topic = 'store command'
const timeoutMs = 30_000

const commands = new Map<string, (database: Database) => unknown>()

/** The other members behind this node's PostgreSQL port. */
function otherStores({ cluster }: Database): number[] {
  const nodes = cluster?.nodes() ?? []
  const self = nodes.find(({ nodeId }) => nodeId === cluster!.nodeId)
  const hostOf = (address?: string): string | undefined => address?.replace(/:\d+$/, '')
  return nodes
    .filter(({ sqlAddress, liveness }) => sqlAddress === self?.sqlAddress && liveness !== 'left')
    .filter(({ address }) => address !== self!.address && hostOf(address) === hostOf(self!.address))
    .map(({ nodeId }) => nodeId)
}

export function serveStoreCommands(database: Database): void {
  database.cluster?.onBroadcast(topic, async (name: string) => ({ result: await commands.get(name)!(database) }))
}

/** Returns a function that runs the command on each store. Its results start with this node's, and must be JSON. */
export function storeCommand<T>(
  name: string,
  run: (database: Database) => T | Promise<T>,
): (database: Database) => Promise<T[]> {
  commands.set(name, run)
  return async (database) => {
    const results: T[] = [await run(database)]
    for (const node of otherStores(database)) {
      const reply = await database.cluster!.askNode(node, topic, name, timeoutMs).catch((error: Error) => error)
      if (reply === null || reply instanceof Error)
        throw new DbError(
          'connection_failure',
          `${name} did not complete on node ${node}, another store of this host`,
          {
            detail: reply?.message ?? 'It runs an earlier release.',
            hint: 'Keep any previous key, and repeat the command when all stores are ready.',
          },
        )
      results.push((reply as { result: T }).result)
    }
    return results
  }
}
