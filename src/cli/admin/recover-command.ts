/** `lattice recover`: prints what may be lost, asks for confirmation, and rebuilds a cluster from surviving directories. */

import { resolve } from 'node:path'
import { directoryTrees } from '../../io/node/disk/directory-trees.ts'
import { nodeIo } from '../../io/node/index.ts'
import { coldLocation, keySource } from '../../node/config/at-rest.ts'
import type { LossReport, RangeReport } from '../../node/recovery/loss-report.ts'
import { recoverCluster } from '../../node/recovery/recover.ts'
import { print } from '../terminal.ts'

export interface RecoverFlags {
  readonly data: readonly string[]
  readonly to: string
  readonly yes?: boolean
  readonly keyFile?: readonly string[]
  readonly cold?: string
}

const time = (micros = 0): string => (micros === 0 ? 'none' : new Date(micros / 1000).toISOString())

export async function runRecover({ data, to, yes, keyFile: keyFiles = [], cold }: RecoverFlags): Promise<void> {
  const io = nodeIo({ logLevel: 'silent' })
  const outcome = await recoverCluster({
    io,
    survivors: data.map((directory) => resolve(directory)),
    target: resolve(to),
    masterKeys: await Promise.all(keyFiles.map((keyFile) => keySource(io, { keyFile })!())),
    cold: cold && coldLocation(cold),
    trees: directoryTrees,
    progress: (step) => void process.stderr.write(`${step}\n`),
    confirm: async (report) => {
      for (const line of describeLosses(report)) print(line)
      return yes === true || (process.stdin.isTTY === true && (await ask()))
    },
  }).finally(() => io.stop())
  if (outcome === 'declined') print('Nothing was changed. Add --yes to recover.')
  else print(`The cluster is ${outcome}. Start ${to} with --peer and without --join, then join empty nodes to it.`)
}

async function ask(): Promise<boolean> {
  const { confirm } = await import('@clack/prompts')
  return (await confirm({ message: 'Fence the old cluster and recover?', initialValue: false })) === true
}

function describeRange({ partition, node, newest, tables }: RangeReport): string {
  const names = tables.join(', ') || 'no tables'
  if (partition === undefined) return `  NO SURVIVOR, rows are lost: ${names}`
  return `  partition ${partition} from node ${node}, newest write ${time(newest)}: ${names}`
}

function* describeLosses(report: LossReport): Iterable<string> {
  const { cluster, survivors, ranges, cut, unresolved, quorumLosses, unchecked, inconsistency } = report
  yield `Survivors of cluster ${cluster}:`
  for (const { node, directory, newest, tailEntries } of survivors)
    yield `  node ${node} (${directory}): newest timestamp ${time(newest)}, ${tailEntries} log entries of unknown status kept`
  yield 'Key ranges:'
  yield* ranges.map(describeRange)
  for (const { table, share } of quorumLosses)
    yield `Quorum table ${table} loses ${Math.ceil(share * 100)} % of its token ranges.`
  yield `Unresolved transactions: ${unresolved.committed} will be committed, ${unresolved.aborted} rolled back.`
  yield 'Writes that reached only the lost nodes are lost, even if they were acknowledged.'
  if (cut !== undefined) yield `Commits after ${time(cut)} are discarded, because parts of them are lost.`
  yield 'Replication slots and MVCC history are not kept.'
  if (inconsistency !== undefined) yield `The result is NOT transactionally consistent: ${inconsistency}.`
  else if (unchecked.length === 0) yield 'The result is transactionally consistent.'
  else
    yield `The result is transactionally consistent, unless these partitions were behind rather than idle since their newest write: ${unchecked.join(', ')}.`
}
