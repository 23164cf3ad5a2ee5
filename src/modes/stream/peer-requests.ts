/** A peer's responses to the requests of other peers. */
import { ByteWriter } from '../../encoding/index.ts'
import {
  absentRow,
  dominates,
  join,
  liveMs,
  type Position,
  type Response,
  type Vector,
  writeState,
} from '../../replication/stream/index.ts'
import type { StreamOptions } from '../../sql/ports/stream.ts'
import { type PageRequest, servePage } from './checkpoint.ts'
import type { Replica } from './replica.ts'
import { readRow } from './table-ranges.ts'

export interface SyncRequest {
  /** The peer responds once these tables have the changes in `wait`. */
  readonly tables: readonly string[]
  readonly wait: Vector
}

/** The key is in base64, without the storage id. */
export interface RowRequest {
  readonly name: string
  readonly key: string
}

export interface RowResponse {
  readonly header: string
  readonly floor: Vector
}

interface Host {
  readonly replica: Replica
  readonly options: StreamOptions
}

export async function servePeer(
  { replica, options }: Host,
  kind: string,
  body: unknown,
): Promise<Response<unknown> | undefined> {
  const limited = (response: Response<unknown>): Response<unknown> => ({
    ...response,
    restMs: (1000 * (response.payload?.length ?? 0)) / (options.publishBytesPerSecond ?? Number.POSITIVE_INFINITY),
  })
  switch (kind) {
    case 'log':
      return limited(await serveLog(replica, body as Position))
    case 'page':
      return limited(await servePage(replica, body as PageRequest))
    case 'sync':
      return serveSync(replica, body as SyncRequest)
    case 'row':
      return serveRow(replica, body as RowRequest)
    default:
      return undefined
  }
}

async function serveLog({ log }: Replica, after: Position): Promise<Response<null>> {
  const out = new ByteWriter(4096)
  for (const message of await log.read(after)) out.block(message)
  return { body: null, payload: out.bytes }
}

/** Returns whether each of the tables has the changes. */
export function hasChanges(replica: Replica, tables: Iterable<string>, vector: Vector): boolean {
  for (const name of tables) if (!dominates(replica.coverage(name), vector)) return false
  return true
}

/** Returns every change that this peer has made or applied. */
export async function positionOf(replica: Replica): Promise<Vector> {
  const head = await replica.log.flush()
  return join(replica.progress.vector, [replica.log.id, head])
}

async function serveSync(replica: Replica, { tables, wait }: SyncRequest): Promise<Response<Vector> | undefined> {
  if (!(await replica.scope.until(() => hasChanges(replica, tables, wait), liveMs))) return undefined
  return { body: await positionOf(replica) }
}

async function serveRow(replica: Replica, { name, key }: RowRequest): Promise<Response<RowResponse | null>> {
  const { floor } = replica.progress.table(name)
  const response = await replica.read(name, async (tx, table) => {
    const { state, damaged } = await readRow(tx, table, replica.log.id, Buffer.from(key, 'base64'))
    const out = new ByteWriter()
    writeState(out, damaged ? absentRow : state, replica.log.id, table.header.columns)
    return { body: { header: table.headerText, floor: damaged ? [] : floor }, payload: out.bytes }
  })
  return response ?? { body: null }
}
