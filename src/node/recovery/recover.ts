/**
 * Recovery after the loss of a quorum (docs/operating/quorum-loss.md).
 *
 *   copy the survivors ─► replay ─► report ─► confirm ─► fence the survivors ─► write node 1 of a new cluster
 *
 * The survivors' data is never changed. The target is fenced until it is complete, and a repeat starts it afresh.
 */
import { DbError, formats } from '../../base/index.ts'
import { drawToken, IdentityFile, readIdentity } from '../../cluster/index.ts'
import { type Io, readText } from '../../io/index.ts'
import { checkFormat, readKeyring } from '../../storage/index.ts'
import type { SeedAddress } from '../../wire/index.ts'
import {
  Fenced,
  fenceFile,
  fenceMember,
  readReplaced,
  replacedBy,
  writeFence,
  writeReplaced,
} from '../identity/fencing.ts'
import { readPeers } from '../identity/known-peers.ts'
import { openLogAndEngine } from '../store/log-and-engine.ts'
import { closeAll } from '../store/store.ts'
import { examineRange, findCut, type RecoveredRange } from './consistent-cut.ts'
import { RowCopier } from './copy-rows.ts'
import { chooseRanges } from './key-ranges.ts'
import { mergeEventStores, mergeQuorumTables, openQuorumReplicas } from './leaderless-data.ts'
import { type Findings, type LossReport, reportLosses } from './loss-report.ts'
import { type Closers, openSurvivor, type Survivor, type SurvivorAccess } from './survivor.ts'
import { withoutUsed } from './unused-ids.ts'

export interface RecoverOptions extends SurvivorAccess {
  readonly io: Io
  readonly survivors: readonly string[]
  readonly target: string
  /** Operations on files and whole directories. Removing a missing path succeeds. */
  readonly trees: { copy(from: string, to: string): Promise<void>; remove(path: string): Promise<void> }
  readonly confirm: (report: LossReport) => Promise<boolean>
  readonly progress?: (step: string) => void
}

type Original = Pick<Survivor, 'directory' | 'identity'>

const scratch = 'survivors'
const interrupted = new Fenced('"lattice recover" did not finish writing this directory', 'Run it again.')

export async function recoverCluster(options: RecoverOptions): Promise<'recovered' | 'declined' | 'already recovered'> {
  const { io, target, trees } = options
  const originals = await identify(options)
  for (const { directory } of originals) await readKeyring(io, directory, options.masterKeys ?? [])
  const locks: Closers = []
  try {
    for (const { directory } of originals) locks.push(await lock(io, directory))
    await io.disk.makeDirectory(target)
    locks.push(await lock(io, target))
    if (await isComplete(io, target, originals[0].identity.clusterId)) return 'already recovered'
    await clear(options)
    await writeFence(io, target, interrupted)
    const closers: Closers = []
    const confirmed = await recoverInto(options, originals, closers).finally(() => closeAll(closers))
    await trees.remove(`${target}/${scratch}`)
    await io.disk.syncDirectory(target)
    await io.disk.remove(`${target}/${fenceFile}`)
    await io.disk.syncDirectory(target)
    return confirmed ? 'recovered' : 'declined'
  } finally {
    await closeAll(locks)
  }
}

async function lock(io: Io, directory: string): Promise<() => Promise<void>> {
  const held = await io.disk.lock(directory)
  return () => held.release()
}

async function identify({ io, survivors, target }: RecoverOptions): Promise<Original[]> {
  const invalid = (message: string, hint: string) => new DbError('invalid_parameter_value', message, { hint })
  const originals: Original[] = []
  for (const directory of survivors) {
    if (`${target}/`.startsWith(`${directory}/`) || directory.startsWith(`${target}/`))
      throw invalid(`the target ${target} overlaps the survivor ${directory}`, 'Name a new directory with --to.')
    const identity = await readIdentity(io, directory)
    if (identity === undefined)
      throw invalid(`${directory} is not the directory of a cluster node`, 'Name the data directories that survived.')
    await checkFormat(io, directory)
    for (const other of originals) {
      const both = `${other.directory} and ${directory}`
      if (other.identity.clusterId !== identity.clusterId)
        throw invalid(`${both} belong to different clusters`, 'Name the directories of one cluster.')
      if (other.identity.nodeId === identity.nodeId)
        throw invalid(`${both} both belong to node ${identity.nodeId}`, 'Name only the more recent one.')
    }
    originals.push({ directory, identity })
  }
  return originals
}

const contentsOf = async (io: Io, target: string): Promise<string[]> =>
  (await io.disk.list(target)).filter((name) => !/^(LOCK|lost\+found$)/.test(name))

/** Throws unless the target is empty, or was written by a recovery of this cluster. */
async function isComplete(io: Io, target: string, cluster: string): Promise<boolean> {
  const names = await contentsOf(io, target)
  if (names.length === 0 || String(names) === fenceFile) return false
  if (names.includes(fenceFile) && (await readText(io, `${target}/${fenceFile}`)).startsWith(interrupted.message))
    return false
  if ((await readReplaced(io, target)).some((old) => old.cluster === cluster)) return true
  throw new DbError('object_not_in_prerequisite_state', `the target directory ${target} is not empty`, {
    hint: 'Name a new or empty directory with --to.',
  })
}

async function clear({ io, target, trees }: RecoverOptions): Promise<void> {
  for (const name of await contentsOf(io, target)) if (name !== fenceFile) await trees.remove(`${target}/${name}`)
  await io.disk.syncDirectory(target)
}

async function recoverInto(options: RecoverOptions, originals: Original[], closers: Closers): Promise<boolean> {
  const { io, target, trees, progress } = options
  const survivors: Survivor[] = []
  for (const original of originals) {
    progress?.(`reading ${original.directory}`)
    const copy = `${target}/${scratch}/${original.identity.nodeId}`
    await trees.copy(original.directory, copy)
    survivors.push(await openSurvivor(io, original, copy, closers, options))
  }
  const chosen = chooseRanges(survivors)
  const ranges: RecoveredRange[] = []
  for (const range of chosen) if (range.source !== undefined) ranges.push(await examineRange(range, range.source))
  const gaps = chosen.filter(({ source }) => source === undefined)
  const findings = { survivors, gaps, ranges, quorum: await openQuorumReplicas(io, survivors), cut: findCut(ranges) }
  if (!(await options.confirm(await reportLosses(io, findings)))) return false

  const { clusterId: cluster } = originals[0].identity
  const clusterId = drawToken(io)
  for (const { directory } of originals) await fenceMember(io, directory, replacedBy(cluster, clusterId))
  const usedIds = await writeData(options, findings, closers)
  const earlier = await readReplaced(io, originals[0].directory)
  await writeReplaced(io, target, [...earlier, { cluster, lost: await lostAddresses(io, originals) }])
  const identity = {
    clusterId,
    nodeId: 1,
    token: drawToken(io),
    ranges: withoutUsed(
      originals.flatMap((one) => one.identity.ranges),
      usedIds,
    ),
  }
  await IdentityFile.create(io, target, { ...identity, clusterVersion: formats.cluster.current })
  return true
}

/** The first start creates one partition over these rows, as for a converted standalone directory. Returns the ids in use. */
async function writeData(
  { io, target, progress, masterKeys }: RecoverOptions,
  findings: Findings,
  closers: Closers,
): Promise<ReadonlySet<number>> {
  const { survivors, ranges, quorum, cut } = findings
  const { engine: wanted } = await checkFormat(io, survivors[0].directory)
  const master = masterKeys?.[0]
  const encryption = master && { key: async () => master }
  const { log, engine } = await openLogAndEngine({ io, directory: target, engine: wanted, encryption }, closers)
  const timestamp = Math.max(io.clock.wallMicros(), ...survivors.map(({ newest }) => newest + 1))
  const rows = new RowCopier(io, engine, timestamp)
  for (const [i, range] of ranges.entries()) {
    progress?.(`copying key range ${i + 1} of ${ranges.length}`)
    await rows.copyRange(range, cut)
  }
  progress?.('merging quorum tables and event stores')
  for (const ring of await mergeQuorumTables(io, quorum, { log, engine })) await rows.putRing(ring)
  await mergeEventStores(io, survivors, { log, engine })
  // Readers of the old history get snapshot_too_old instead of an empty past.
  engine.collectBefore(timestamp)
  await engine.flush()
  return rows.usedIds
}

async function lostAddresses(io: Io, originals: readonly Original[]): Promise<SeedAddress[]> {
  const lost = new Map<number, SeedAddress>()
  for (const { directory } of originals)
    for (const { nodeId, host, peerPort } of await readPeers(io, directory)) lost.set(nodeId, { host, port: peerPort })
  for (const { identity } of originals) lost.delete(identity.nodeId)
  return [...lost.values()]
}
