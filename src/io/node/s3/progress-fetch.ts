/** A `fetch` that fails when no byte has moved for a time, however long the whole request takes. */
import type { Tasks } from '../../ports.ts'
import { StallTimer } from '../../transfer.ts'

const pieceBytes = 32 * 1024
/** Estimate: what the send buffers of a slow connection still hold when the last piece has been taken. */
const bufferedBytes = 1024 * 1024

/** The response has been read whole. */
export function progressFetch(timers: Pick<Tasks, 'after'>, stallMs: number): typeof fetch {
  return async (url, init = {}) => {
    const abort = new AbortController()
    const stalled = (): void => abort.abort(new DOMException('the transfer has stalled', 'TimeoutError'))
    let timer = new StallTimer(timers, stallMs, stalled)
    async function* inPieces(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
      for (let at = 0; at < bytes.length && !abort.signal.aborted; at += pieceBytes) {
        timer.cancel()
        timer = new StallTimer(timers, stallMs, stalled, Math.min(at, bufferedBytes))
        yield bytes.subarray(at, at + pieceBytes)
      }
    }
    const { body } = init
    const request: RequestInit = { ...init, signal: abort.signal }
    if (body instanceof Uint8Array && body.length > pieceBytes) {
      const headers = new Headers(init.headers)
      headers.set('content-length', String(body.length))
      Object.assign(request, { headers, body: inPieces(body), duplex: 'half' })
    }
    try {
      const response = await fetch(url, request)
      const chunks: Uint8Array[] = []
      for await (const chunk of response.body ?? []) {
        chunks.push(chunk)
        timer.progress()
      }
      return new Response(response.body && ReadableStream.from(chunks), response)
    } finally {
      timer.cancel()
      abort.abort()
    }
  }
}
