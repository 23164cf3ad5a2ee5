/** The completed requests of the open transaction block, each with a digest of its response. */
import type { DbError } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { cannotReplay } from '../../sql/ports/failover-protocol.ts'
import { backend, readReport } from '../../wire/index.ts'
import { maxReplayBytes, type Request } from './request.ts'
import { ResponseDigest } from './response-digest.ts'
import { bodyOf, type ServerLink, writeFrame } from './server-link.ts'

/** Estimate: the heap of a logged request, beside its messages. */
const requestBytes = 400

export const tooLarge = 'Its requests exceed the limit of 1 MiB for a replay.'

export class TransactionLog {
  /** Why the log does not suffice for a replay. */
  obstacle: string | undefined
  #entries: { readonly request: Request; readonly digest: string }[] = []
  #bytes = 0

  /** @param digest undefined if the response was not recorded */
  add(request: Request, digest: ResponseDigest | undefined): void {
    this.#bytes += request.bytes + requestBytes
    if (this.#bytes > maxReplayBytes) this.obstacle ??= tooLarge
    if (digest === undefined) this.obstacle ??= 'The response to one of its requests was not recorded.'
    // If the failure did not recur, the server would wait for the rest of the data.
    if (request.isCutCopy) this.obstacle ??= 'A COPY in it had failed.'
    if (this.obstacle === undefined) this.#entries.push({ request, digest: digest!.finish() })
    else this.#entries.length = 0
  }

  clear(): void {
    if (this.#bytes > 0) this.#entries = []
    this.#bytes = 0
    this.obstacle = undefined
  }

  /** Sends the requests again, one at a time. Returns the driver's error at the first response that differs. */
  async replay(link: ServerLink): Promise<DbError | undefined> {
    const out = new ByteWriter(256)
    for (const [index, { request, digest }] of this.#entries.entries()) {
      const response = new ResponseDigest()
      let failure: DbError | undefined
      await link.call(request.parts, (frame) => {
        if (frame.type === backend.notice) return
        if (frame.type === backend.error) failure ??= readReport(bodyOf(frame)).error
        out.reset()
        writeFrame(out, frame)
        response.update(out.buffer, 0, out.length)
      })
      link.takeReports()
      if (response.finish() === digest) continue
      if (failure?.code === 'query_canceled') return failure
      const difference = failure === undefined ? 'had another result' : `failed: ${failure.message}`
      return cannotReplay(`In a replay, request ${index + 1} ${difference}.`)
    }
    return undefined
  }
}
