/**
 * ROLLING UPGRADES: resumes a session on a node of 0.2.0. Such a node cannot judge a request or a block, so neither runs again
 * once it may have begun. Idle sessions move, and lost commits are resolved.
 */
import { DbError } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { CommitResult, ResumeRequest, ResumeResponse } from '../../sql/ports/failover-protocol.ts'
import type { SessionImage, StatementImage } from '../../sql/ports/session-image.ts'
import * as wire from '../../wire/index.ts'
import { quoteIdentifier } from '../values/values.ts'
import type { ServerLink } from './server-link.ts'

/** Applied last and in this order, because each may drop the privilege to set the others. */
const identity = ['session_authorization', 'role']

const outcomeQuery = `select case when pg_catalog.lattice_commit_outcome($1)
  then coalesce(pg_catalog.lattice_commit_result($1)::text, '{}') end`

/** Such a node reports a statement that PREPARE has made as the text of that command. */
export function readEarlierImage(json: string): SessionImage {
  const image = JSON.parse(json)
  for (const entry of image.statements ?? [])
    if (typeof entry[1] === 'string') entry[1] = { text: entry[1], types: [], source: entry[1] }
  return image
}

export async function resumeOnEarlierNode(link: ServerLink, resume: ResumeRequest): Promise<ResumeResponse> {
  const { image, request, block, failsBlock } = resume
  const response = request === undefined ? undefined : await decide(link, request, block !== undefined)
  // After any other verdict, the caller restores the session.
  if (response !== undefined && response.verdict !== 'resend') return response
  await restore(link, image)
  if (failsBlock) {
    const out = new ByteWriter(64)
    wire.writeQuery(out, 'BEGIN')
    await link.run(out.copy())
    await link.call([statement('select 1 / 0')], () => {})
  }
  return { verdict: 'resend' }
}

async function decide(
  link: ServerLink,
  request: NonNullable<ResumeRequest['request']>,
  isInBlock: boolean,
): Promise<ResumeResponse> {
  const { token, statements } = request
  const whole = statements.length === 1 ? statements[0]?.text.toLowerCase() : undefined
  const is = (command: string): boolean => whole === command || whole === `${command};`
  if (isInBlock ? is('rollback') : token === undefined || is('begin'))
    return { verdict: isInBlock ? 'abandon' : 'resend' }
  const leavesBlock = is('commit') ? false : isInBlock || undefined
  let result: CommitResult | undefined
  try {
    if (token !== undefined)
      await link.run(statement(outcomeQuery, [token]), ({ type, buffer, start, end }) => {
        // A column count and a length precede the value. NULL has no bytes.
        if (type === wire.backend.dataRow && end > start + 6)
          result = JSON.parse(buffer.toString('utf8', start + 6, end))
      })
  } catch (error) {
    if (!(error instanceof DbError) || error.retryable) throw error
    return { verdict: 'unknown', reason: `Asking for it failed: ${error.message}.` }
  }
  if (result === undefined)
    return { verdict: 'fail', reason: 'A node of an earlier release took the session.', leavesBlock }
  // Such a node misses the changes that a procedure has committed earlier.
  const isChanged = result.changesSession || result.tag === 'CALL' || result.tag === 'DO'
  const lostState = isChanged ? 'settings or other state from its last commit' : undefined
  return { verdict: 'committed', result: is('commit') ? { tag: 'COMMIT' } : result, lostState }
}

/** The extended protocol rejects a text with several statements. */
function statement(text: string, values: readonly string[] = []): Uint8Array {
  const out = new ByteWriter(256)
  wire.writeParse(out, '', text, [])
  wire.writeBind(out, '', '', values, [])
  wire.writeExecute(out, '', 0)
  wire.writeBare(out, wire.frontend.sync)
  return out.copy()
}

function definition(name: string, { text, types, source }: StatementImage): Uint8Array {
  if (source !== undefined) return statement(source)
  const out = new ByteWriter(256)
  wire.writeParse(out, name, text, types)
  wire.writeBare(out, wire.frontend.sync)
  return out.copy()
}

async function restore(
  link: ServerLink,
  { settings = [], channels = [], statements = [] }: SessionImage,
): Promise<void> {
  for (const [name, value] of settings.toSorted(([a], [b]) => identity.indexOf(a) - identity.indexOf(b))) {
    // Only SET can read the past catalog.
    if (name === 'lattice.as_of') await link.run(statement(`SET lattice.as_of = '${value.replaceAll("'", "''")}'`))
    else await link.run(statement('select pg_catalog.set_config($1, $2, false)', [name, value]))
  }
  for (const channel of channels) await link.run(statement(`LISTEN ${quoteIdentifier(channel)}`))
  for (const [name, image] of statements) {
    if (image === null) continue
    await link.run(definition(name, image)).catch((error: DbError) => {
      // A statement whose table is gone fails when it is next used.
      if (error.retryable) throw error
    })
  }
}
