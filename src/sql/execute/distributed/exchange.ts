/**
 * The requests of distributed execution, to other nodes or to this one.
 *
 *   request    u8 version │ JSON
 *   response   of a pull: u8 ended │ block JSON summary or nothing │ rows as in spill files
 */
import { DbError, formats } from '../../../base/index.ts'
import { ByteReader, ByteWriter } from '../../../encoding/index.ts'
import type { Tasks } from '../../../io/index.ts'
import type { FragmentHosts } from '../../ports/cluster.ts'
import type { Fragment, FragmentSummary, StreamAddress } from './fragment.ts'

const requestMs = 5_000

export type ExchangeRequest =
  | { readonly kind: 'start'; readonly id: string; readonly fragment: Fragment }
  | { readonly kind: 'pull'; readonly id: string; readonly bucket: number }
  | { readonly kind: 'renew' | 'cancel'; readonly ids: readonly string[] }

export interface Pulled {
  readonly rows: Uint8Array
  readonly ended: boolean
  readonly summary?: FragmentSummary
}

export type ExchangeHandler = (request: ExchangeRequest) => Promise<Pulled | undefined>

export class Exchange {
  readonly hosts: FragmentHosts
  readonly tasks: Tasks
  #handler: ExchangeHandler | undefined

  constructor(hosts: FragmentHosts, tasks: Tasks) {
    this.hosts = hosts
    this.tasks = tasks
  }

  serve(handler: ExchangeHandler): void {
    this.#handler = handler
    this.hosts.onExchange((body) => this.#respond(body))
  }

  async send(node: number, request: ExchangeRequest): Promise<Uint8Array> {
    const body = Buffer.concat([Uint8Array.of(formats.fragment.current), Buffer.from(JSON.stringify(request))])
    return this.relay(node, body)
  }

  /** Sends an encoded request. */
  relay(node: number, body: Uint8Array): Promise<Uint8Array> {
    return node === this.hosts.nodeId ? this.#respond(body) : this.hosts.exchange(node, body, requestMs)
  }

  async pull({ node, fragment, bucket }: StreamAddress): Promise<Pulled> {
    const from = new ByteReader(await this.send(node, { kind: 'pull', id: fragment, bucket }))
    const ended = from.u8() === 1
    const summary = from.block()
    const rows = from.bytes.subarray(from.at)
    return { ended, rows, summary: summary.length === 0 ? undefined : JSON.parse(Buffer.from(summary).toString()) }
  }

  async #respond(body: Uint8Array): Promise<Uint8Array> {
    if (body[0] !== formats.fragment.current)
      throw new DbError('feature_not_supported', `this node does not run plan fragments of version ${body[0]}`)
    const pulled = await this.#handler!(JSON.parse(Buffer.from(body.subarray(1)).toString()))
    if (pulled === undefined) return new Uint8Array(0)
    const out = new ByteWriter(pulled.rows.length + 16)
    out.u8(Number(pulled.ended))
    out.block(Buffer.from(pulled.summary === undefined ? '' : JSON.stringify(pulled.summary)))
    out.raw(pulled.rows)
    return out.take()
  }
}
