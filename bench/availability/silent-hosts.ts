/** Failures of one real node that close no connection. They need Linux, root, nftables and a C compiler. */
import { execFileSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import type { NodeOptions, ProcessCluster } from '../../test/cluster/process-cluster.ts'

/** Begins a failure, and returns the function that ends it. */
type Failure = (cluster: ProcessCluster, node: number) => () => unknown

/** A node's group id marks the packets that it sends. */
const groupOf = (node: number): number => 61_000 + node
const flagOf = ({ directory }: ProcessCluster, node: number): string => join(directory, `stalled-${node}`)

/** Call in a new network namespace, before any node starts. Returns the options of each node. */
export function prepareHosts(cluster: ProcessCluster): (node: number) => NodeOptions {
  if (Object.keys(networkInterfaces()).length > 0)
    throw new Error('packets are dropped only in a new network namespace')
  execFileSync('ip', ['link', 'set', 'lo', 'up'])
  const library = join(cluster.directory, 'stalled-disk.so')
  execFileSync('cc', [
    '-std=c23',
    '-Wall',
    '-Werror',
    '-shared',
    '-fPIC',
    '-o',
    library,
    join(import.meta.dirname, 'stalled-disk.c'),
  ])
  return (node) => ({
    under: ['setpriv', `--regid=${groupOf(node)}`, '--keep-groups'],
    env: { LD_PRELOAD: library, DISK_STALLED_WHILE: flagOf(cluster, node) },
  })
}

function cutFrom(...sides: ('nodes' | 'clients')[]): Failure {
  return (cluster, node) => {
    const peerPort = (of: number): string => cluster.peerAddress(of).split(':')[1]
    const ports = sides.map((side) => (side === 'nodes' ? peerPort(node) : cluster.node(node).pgPort))
    const rules = [`tcp sport { ${ports} }`, `tcp dport { ${ports} }`]
    if (sides.includes('nodes'))
      rules.push(`meta skgid ${groupOf(node)} tcp dport { ${[...cluster.nodes.keys()].map(peerPort)} }`)
    execFileSync('nft', ['add table inet outage; add chain inet outage sent { type filter hook output priority 0; }'])
    for (const rule of rules) execFileSync('nft', [`add rule inet outage sent ${rule} drop`])
    return () => execFileSync('nft', ['delete table inet outage'])
  }
}

export const failures: Readonly<Record<string, Failure>> = {
  'stalled disk'(cluster, node) {
    writeFileSync(flagOf(cluster, node), '')
    return () => rmSync(flagOf(cluster, node))
  },
  frozen(cluster, node) {
    process.kill(cluster.node(node).pid, 'SIGSTOP')
    return () => process.kill(cluster.node(node).pid, 'SIGCONT')
  },
  unreachable: cutFrom('nodes', 'clients'),
  'cut from the nodes': cutFrom('nodes'),
  'cut from the clients': cutFrom('clients'),
}
