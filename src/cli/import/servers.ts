/** The two sides of a database import. */
import type { Client, Transaction } from '../../client/index.ts'
import type { PublisherConnection, TextRow } from '../../sql/ports/publisher.ts'
import { canonicalSettings } from '../../wire/pg-client/publisher-client.ts'

export interface Servers {
  /** The source's connection string, as the nodes use it. */
  readonly connection: string
  readonly source: PublisherConnection
  /** It has two sessions. */
  readonly target: Client
  readonly print: (line: string) => void
}

/** Either side, with only pg_catalog in its search path. Queries for the target must return text columns. */
export type Server = Pick<PublisherConnection, 'query'>

export async function asServer(tx: Transaction): Promise<Server> {
  await tx.script(canonicalSettings.replaceAll('set ', 'set local '))
  return { query: async (text) => (await tx.query(text, [], { arrays: true })).rows as TextRow[] }
}

/** Runs the work in a transaction of the target. */
export async function onTarget<T>(
  { target }: Servers,
  work: (server: Server, tx: Transaction) => Promise<T>,
): Promise<T> {
  await using tx = await target.begin()
  const result = await work(await asServer(tx), tx)
  await tx.commit()
  return result
}
