/** Typed remote procedure calls: one definition gives the caller and the server the same types and encoding. */
import type { NodeId, Transport } from './transport.ts'

/** The encoding of a request or a response. Changing a service's codec changes the protocol between nodes. */
export interface BodyCodec<T = unknown> {
  encode(value: T): Uint8Array
  decode(bytes: Uint8Array): unknown
}

export const textBody: BodyCodec<string> = {
  encode: (text) => Buffer.from(text),
  decode: textOf,
}

/** JSON, in which undefined becomes null. */
export const jsonBody: BodyCodec = {
  encode: (value) => Buffer.from(JSON.stringify(value ?? null)),
  decode: (bytes) => JSON.parse(textOf(bytes)),
}

/** JSON, or no bytes for undefined. */
export const optionalJsonBody: BodyCodec = {
  encode: (value) => (value === undefined ? new Uint8Array(0) : jsonBody.encode(value)),
  decode: (bytes) => (bytes.length === 0 ? undefined : jsonBody.decode(bytes)),
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
}

export class Rpc<Request, Response> {
  readonly #service: number
  readonly #request: BodyCodec<Request>
  readonly #response: BodyCodec<Response>

  /** @param service a number from services.ts. Both bodies are `jsonBody` by default. */
  constructor(service: number, codecs: { request?: BodyCodec<Request>; response?: BodyCodec<Response> } = {}) {
    this.#service = service
    this.#request = codecs.request ?? jsonBody
    this.#response = codecs.response ?? jsonBody
  }

  /** Fails as `Transport.request` does. */
  async call(transport: Transport, node: NodeId, request: Request, timeoutMs: number): Promise<Response> {
    const bytes = await transport.request(node, this.#service, this.#request.encode(request), timeoutMs)
    return this.#response.decode(bytes) as Response
  }

  /** Registers the service's only handler. A synchronous handler responds synchronously. */
  serve(transport: Transport, handler: (request: Request, from: NodeId) => Response | Promise<Response>): void {
    const { encode } = this.#response
    transport.onRequest(this.#service, (from, bytes) => {
      const response = handler(this.#request.decode(bytes) as Request, from)
      return response instanceof Promise ? response.then(encode) : encode(response)
    })
  }
}
