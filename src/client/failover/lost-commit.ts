/** Asks another node whether a request has committed, and rebuilds the response that its own node did not deliver. */
import { DbError } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import * as wire from '../../wire/index.ts'
import { begin, end, writeCommandComplete, writeReady } from '../../wire/pg/server-messages.ts'
import { commitsOnly } from '../session/statement-traits.ts'
import type { Request, RequestContents } from './request.ts'
import { bodyOf, type ServerLink, writeFrame } from './server-link.ts'
import { writeStatement } from './session-state.ts'

/** The result of `lattice_commit_result()`. */
export interface CommitResult {
  readonly tag?: string
  readonly rows?: readonly (readonly (string | null)[])[]
  readonly changesSession?: boolean
}

const outcomeQuery = `select case when pg_catalog.lattice_commit_outcome($1)
  then coalesce(pg_catalog.lattice_commit_result($1)::text, '{}') end`

/** Runs one request, and throws its error. */
async function run(link: ServerLink, request: Uint8Array, visit: (frame: wire.FrameReader) => void): Promise<void> {
  let failure: DbError | undefined
  await link.call([request], (frame) => {
    if (frame.type === wire.backend.error) failure ??= wire.readReport(bodyOf(frame)).error
    else if (frame.type !== wire.backend.readyForQuery) visit(frame)
  })
  if (failure !== undefined) throw failure
}

/** Returns undefined if the token has not committed. It then never will. */
export async function resolveCommit(link: ServerLink, token: string): Promise<CommitResult | undefined> {
  const out = new ByteWriter(512)
  writeStatement(out, outcomeQuery, [token])
  wire.writeBare(out, wire.frontend.sync)
  let result: CommitResult | undefined
  await run(link, out.copy(), ({ type, buffer, start, end }) => {
    // A column count and a length precede the value. NULL has no bytes.
    if (type === wire.backend.dataRow && end > start + 6) result = JSON.parse(buffer.toString('utf8', start + 6, end))
  })
  return result
}

export function responseLost(): DbError {
  return new DbError('statement_completion_unknown', 'the request has committed, but its response was lost', {
    detail: 'If it had several transactions, the later ones may not have run.',
    hint: 'Do not repeat it. Read the data to learn its result.',
  })
}

/** The link's session must have the state of the lost one. It describes the statement, and does not execute it. */
export async function rebuildResponse(
  link: ServerLink,
  request: Request,
  { texts, isSingle, isSimple }: RequestContents,
  stored: CommitResult,
): Promise<Uint8Array> {
  const isCommit = commitsOnly.test(texts[0] ?? '')
  const { tag, rows = [] } = isCommit ? { tag: 'COMMIT' } : stored
  if (tag === undefined || !isSingle || request.isDelivered || request.isOpen) throw responseLost()
  const out = new ByteWriter(512)
  if (!isSimple) await run(link, request.withoutExecute(), (frame) => writeFrame(out, frame))
  else if (!isCommit) {
    const describe = new ByteWriter(512)
    wire.writeParse(describe, '', texts[0], [])
    wire.writeDescribe(describe, 'S', '')
    wire.writeBare(describe, wire.frontend.sync)
    await run(link, describe.copy(), (frame) => frame.type === wire.backend.rowDescription && writeFrame(out, frame))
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
