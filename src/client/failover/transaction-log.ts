/**
 * The completed requests of the open transaction block, each with a digest of its response. A replay sends them to another
 * node, and succeeds only if every response is the same, as in Oracle's Application Continuity.
 */
import { createHash, type Hash } from 'node:crypto'
import { DbError } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { backend, readReport } from '../../wire/index.ts'
import { hasOutsideEffects, mayEndBlock, startsWithBegin } from '../session/statement-traits.ts'
import { maxReplayBytes, type Request } from './request.ts'
import { bodyOf, type ServerLink, writeFrame } from './server-link.ts'

/** Estimate: the heap of a logged request, beside its messages. */
const requestBytes = 400

export const newDigest = (): Hash => createHash('sha256')

/** No other node can continue the session, so another attempt is useless. */
export class CannotResume extends DbError {
  constructor(detail: string) {
    super('connection_failure', 'the connection to the server was lost, and the transaction was rolled back', {
      detail,
      hint: 'Run the transaction again.',
    })
  }
}

export const tooLarge = (): DbError => new CannotResume('Its requests exceed the limit of 1 MiB for a replay.')

export class TransactionLog {
  #entries: { readonly request: Request; readonly digest: string }[] = []
  #bytes = 0

  /** @param digest undefined if the response was not recorded */
  add(request: Request, digest: Hash | undefined): void {
    this.#bytes += digest === undefined ? Number.POSITIVE_INFINITY : request.bytes + requestBytes
    if (this.#bytes > maxReplayBytes) this.#entries = []
    else this.#entries.push({ request, digest: digest!.digest('base64') })
  }

  clear(): void {
    if (this.#bytes > 0) this.#entries = []
    this.#bytes = 0
  }

  /**
   * Returns the reason why a replay is impossible or could repeat an effect, if there is one.
   * @param prepared as for `Request.contents`
   */
  obstacle(prepared: Map<string, string>): DbError | undefined {
    if (this.#bytes > maxReplayBytes) return tooLarge()
    // If the failure did not recur, the server would wait for the rest of the data.
    if (this.#entries.some(({ request }) => request.isCutCopy)) return new CannotResume('A COPY in it had failed.')
    const texts = this.#entries.flatMap(({ request }) => request.contents(prepared).texts)
    if (texts.some((text) => hasOutsideEffects.test(text)))
      return new CannotResume('It has called a function whose effects a replay would repeat.')
    if (this.#bytes > 0 && (!startsWithBegin.test(texts[0] ?? '') || texts.some(mayEndBlock)))
      return new CannotResume('It began in the same request as an earlier transaction.')
    return undefined
  }

  /** Sends one request at a time: after a BEGIN that has failed, the next one would commit by itself. */
  async replay(link: ServerLink): Promise<void> {
    const out = new ByteWriter(256)
    for (const [index, { request, digest }] of this.#entries.entries()) {
      const response = newDigest()
      let failure: DbError | undefined
      await link.call(request.parts, (frame) => {
        if (frame.type === backend.notice) return
        if (frame.type === backend.error) failure ??= readReport(bodyOf(frame)).error
        out.reset()
        writeFrame(out, frame)
        response.update(out.bytes.subarray(0, out.length))
      })
      if (response.digest('base64') === digest) continue
      throw failure?.retryable ? failure : new CannotResume(`In a replay, request ${index + 1} had another result.`)
    }
  }
}
