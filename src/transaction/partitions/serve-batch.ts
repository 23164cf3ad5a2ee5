/**
 * The server's side of batched access. Items are answered in order until the byte budget is spent. An item of a partition
 * that this node does not serve stays unanswered; if it is the first, the request is misrouted. So every response makes progress.
 */
import { DbError, knobs, maxTimestamp } from '../../base/index.ts'
import { uncertaintyMicros } from '../../replication/index.ts'
import { keyText } from '../buffer/key-text.ts'
import type { Leaseholder } from './leaseholder.ts'
import { Misrouted } from './misrouted.ts'
import type { LeasedReads } from './reads/leased-reads.ts'
import {
  type BatchAnswer,
  type BatchRequest,
  chooseTimestamp,
  type LockAnswer,
  type LockRequest,
  latestTimestamp,
  type ReadAnswer,
  type ScanAnswer,
} from './requests.ts'

type BatchParts = Pick<Leaseholder, 'host' | 'leases' | 'pending' | 'reads' | 'locks'>

const scanWork = 16

/** @param reader the leased reads, or the follower reads for a stale snapshot */
export async function serveBatch(
  leaseholder: BatchParts,
  reader: Pick<LeasedReads, 'read' | 'scan'>,
  request: BatchRequest,
): Promise<BatchAnswer> {
  const { nodeId: node, io } = leaseholder.host
  const at = leaseholder.leases.chosen(request.at)
  const chooses = request.at === chooseTimestamp
  const uncertainTo = chooses ? at + uncertaintyMicros : request.uncertainTo
  const chosenBy = chooses ? node : request.chosenBy
  const locks: (LockAnswer | undefined)[] = []
  const reads: (ReadAnswer | undefined)[] = []
  const scans: (ScanAnswer | undefined)[] = []
  let bytesLeft = request.maxBytes
  let work = 0
  const unanswered = (error: unknown): undefined => {
    if (!(error instanceof Misrouted) || locks.length + reads.length + scans.length === 0) throw error
  }

  // A short statement sends few items, and must not queue behind long work.
  const isLarge = 4 * (request.locks.length + request.reads.length + request.scans.length) > knobs.batchSliceReads
  const step = isLarge ? Math.ceil(knobs.batchSliceReads / 16) : knobs.batchSliceReads
  const { owner } = request
  const holder = request.locks.length > 0 ? leaseholder.locks.of(owner) : undefined
  let quota = request.quota ?? Number.POSITIVE_INFINITY
  for (const { key, mode } of request.locks) {
    if (bytesLeft <= 0 || quota <= 0) break
    const one: LockRequest = { owner, transaction: owner.session, key, mode, policy: 'skip' }
    let answer = leaseholder.locks.lockNow(one, holder!)
    if (answer === undefined || ++work % step === 0) {
      if (answer !== undefined) await io.scheduler.pace('serving a batch')
      answer ??= await lockAfterCommits(leaseholder, one, request.quota === undefined).catch(unanswered)
      if (leaseholder.locks.of(owner) !== holder) throw new DbError('query_canceled', 'the transaction has ended')
    }
    locks.push(answer)
    bytesLeft -= answer?.value?.length ?? 0
    if (answer?.granted) quota--
  }

  for (const { key } of request.reads) {
    if (bytesLeft <= 0) break
    if (++work % step === 0) await io.scheduler.pace('serving a batch')
    const one = { key, at, uncertainTo, chosenBy }
    const answer = leaseholder.reads.readNow(one) ?? (await reader.read(one).catch(unanswered))
    reads.push(answer)
    bytesLeft -= answer?.value?.length ?? 0
  }

  for (const item of request.scans) {
    if (bytesLeft <= 0) break
    if (work >= step) {
      work = 0
      await io.scheduler.pace('serving a batch')
    }
    const one = { ...item, at: item.latest ? latestTimestamp : at, uncertainTo, chosenBy, maxBytes: bytesLeft }
    const answer = await reader.scan(one).catch(unanswered)
    scans.push(answer)
    bytesLeft -= answer?.entries.length ?? 0
    work += item.program === undefined ? scanWork : step
  }
  return { at, node, locks, reads, scans }
}

/** A commit in flight waits for no lock, so waiting for it cannot deadlock. */
async function lockAfterCommits(leaseholder: BatchParts, request: LockRequest, waits: boolean): Promise<LockAnswer> {
  const { key, transaction } = request
  leaseholder.leases.serving(key, 0)
  if (waits) await leaseholder.pending.blocking(keyText(key, 0, key.length), maxTimestamp, transaction)?.ready()
  return leaseholder.locks.lock(request)
}
