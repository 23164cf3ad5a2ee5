/** Scatter-gather for diagnostics. Nodes exchange nothing until a statement asks; the gateway applies the privileges. */
import { DbError, type ErrorCode } from '../../base/index.ts'
import type { Database } from '../../sql/session/database/database.ts'

const topic = 'diagnostics'
export const probeTimeoutMs = 2000

/** Reads the state of one node. Requests and responses travel as JSON, and may only gain optional fields. */
export interface Probe<Request, Response> {
  readonly name: string
  run(database: Database, request: Request): Response | Promise<Response>
}

type Reply = { value: unknown } | { code: ErrorCode; message: string; hint?: string } | null

const probes = new Map<string, Probe<unknown, unknown>>()

export function probe<Request, Response>(name: string, run: Probe<Request, Response>['run']): Probe<Request, Response> {
  const made = { name, run }
  probes.set(name, made)
  return made
}

/** A standalone node and an embedded database count as node 1. */
export function nodeIdOf({ cluster }: Database): number {
  return cluster?.nodeId ?? 1
}

export function serveProbes(database: Database): void {
  database.cluster?.onBroadcast(topic, async ({ name, request }): Promise<Reply> => {
    const known = probes.get(name)
    try {
      return known === undefined ? null : { value: await known.run(database, request) }
    } catch (error) {
      if (error instanceof DbError) return { code: error.code, message: error.message, hint: error.hint }
      return { code: 'internal_error', message: String(error) }
    }
  })
}

/** Runs a probe on one node. Throws undefined_object, connection_failure, feature_not_supported, or the probe's error. */
export async function askNode<Request, Response>(
  database: Database,
  node: number,
  { name, run }: Probe<Request, Response>,
  request: Request,
  timeoutMs = probeTimeoutMs,
): Promise<Response> {
  if (node === nodeIdOf(database)) return run(database, request)
  const other = database.cluster?.otherNodes().find(({ nodeId }) => nodeId === node)
  if (other === undefined)
    throw new DbError('undefined_object', `node ${node} does not exist`, {
      hint: 'Use a node_id from a lattice_ view.',
    })
  if (!other.up) throw new DbError('connection_failure', `node ${node} is down`)
  const reply = (await database.cluster!.askNode(node, topic, { name, request }, timeoutMs)) as Reply
  if (reply === null)
    throw new DbError('feature_not_supported', `node ${node} is starting, or runs a release without diagnostics`)
  if ('code' in reply) throw new DbError(reply.code, reply.message, { hint: reply.hint })
  return reply.value as Response
}

export interface Gathered<Response> {
  /** In the order of node ids. */
  readonly responses: readonly (readonly [node: number, response: Response])[]
  readonly missing: readonly (readonly [node: number, reason: string])[]
}

/** Runs a probe on all wanted nodes in parallel. */
export async function gather<Request, Response>(
  database: Database,
  asked: Probe<Request, Response>,
  request: Request,
  wanted: (node: number) => boolean = () => true,
): Promise<Gathered<Response>> {
  const others = database.cluster?.otherNodes().map(({ nodeId }) => nodeId) ?? []
  const nodes = [nodeIdOf(database), ...others].filter(wanted).sort((a, b) => a - b)
  const results = await Promise.allSettled(nodes.map((node) => askNode(database, node, asked, request)))
  const responses: [number, Response][] = []
  const missing: [number, string][] = []
  for (const [i, result] of results.entries()) {
    if (result.status === 'fulfilled') responses.push([nodes[i], result.value])
    else if (result.reason instanceof DbError) missing.push([nodes[i], result.reason.message])
    else throw result.reason
  }
  return { responses, missing }
}
