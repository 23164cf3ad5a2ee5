/** Rebuilds the response to a request that has committed on a node that did not deliver it. */
import { DbError } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { CommitResult } from '../../sql/ports/failover-protocol.ts'
import * as wire from '../../wire/index.ts'
import { begin, end, writeCommandComplete, writeReady } from '../../wire/pg/server-messages.ts'
import type { Request, RequestContents } from './request.ts'
import { type ServerLink, writeFrame } from './server-link.ts'

export function responseLost(): DbError {
  return new DbError('statement_completion_unknown', 'the request has committed, but its response was lost', {
    detail: 'If it had several transactions, the later ones may not have run.',
    hint: 'Do not repeat it. Read the data to learn its result.',
  })
}

/**
 * Returns undefined if the stored result does not suffice. The link's session must have the state of the lost one. It describes
 * the statement, and does not execute it.
 */
export async function rebuildResponse(
  link: ServerLink,
  request: Request,
  { statements, isSingle, isSimple }: RequestContents,
  { tag, rows = [] }: CommitResult,
): Promise<Uint8Array | undefined> {
  if (tag === undefined || !isSingle || request.isDelivered || request.isOpen || !request.isComplete) return undefined
  const out = new ByteWriter(512)
  if (!isSimple) await link.run(request.withoutExecute(), (frame) => writeFrame(out, frame))
  else if (tag !== 'COMMIT') {
    const describe = new ByteWriter(512)
    wire.writeParse(describe, '', statements[0]!.text, [])
    wire.writeDescribe(describe, 'S', '')
    wire.writeBare(describe, wire.frontend.sync)
    await link.run(describe.copy(), (frame) => frame.type === wire.backend.rowDescription && writeFrame(out, frame))
  }
  for (const row of rows) writeTextRow(out, row)
  writeCommandComplete(out, tag)
  writeReady(out, 'I')
  return out.copy()
}

function writeTextRow(out: ByteWriter, row: readonly (string | null)[]): void {
  const at = begin(out, wire.backend.dataRow)
  out.u16(row.length)
  for (const text of row) {
    out.u32(text === null ? -1 : Buffer.byteLength(text))
    if (text !== null) out.utf8(text)
  }
  end(out, at)
}
