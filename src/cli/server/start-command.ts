/**
 * `lattice start`: one node in the foreground, or several under a supervisor (supervisor/), until a signal.
 *
 *   SIGTERM, SIGINT   drains, exits 0; a second SIGINT does not wait
 *   a parent process that holds a channel to it (a demo) goes away: the same
 *
 * Not here: what a node is (node/).
 */
import { statSync } from 'node:fs'
import { nodeIo } from '../../io/node/index.ts'
import { checkConfig, type RunningNode, readConfigFile, serverBudget } from '../../node/index.ts'
import { demoControl } from '../demo/demo-control.ts'
import { refuseStores } from '../supervisor/store-plan.ts'
import { missingCollectorFlags } from './collector-flags.ts'
import { serveNode } from './serve-node.ts'
import { restartWithFlags, workerLimits } from './small-budget.ts'

export interface StartOptions {
  readonly data?: string
  readonly threads?: string
  readonly processes?: string
  readonly pg?: string
  readonly socket?: string
  readonly http?: string
  readonly config?: string
  readonly log?: string
  readonly engine?: string
  readonly memory?: string
  readonly compaction?: string
  readonly keyFile?: string
  readonly keyCommand?: string
  readonly oldKeyFile?: string
  readonly encryptExisting?: boolean
  readonly cipher?: string
  readonly cold?: string
  readonly coldAfter?: number
  readonly coldCache?: string
  readonly init?: string
  readonly insecure?: boolean
  readonly peer?: string
  readonly advertise?: string
  readonly join?: string
  readonly locality?: string
  readonly nodeId?: number
  readonly replicas?: number
  readonly role?: string
  readonly capacity?: number
  readonly broker?: string
  readonly peerName?: string
  readonly peerCert?: string
  readonly peerKey?: string
  readonly peerCa?: string
}

/** Resolves when the node has stopped. Raises what keeps it from starting. */
export async function runStart(options: StartOptions): Promise<void> {
  const reader = nodeIo({ logLevel: 'silent' })
  const { config: path, peerCert, peerKey, peerCa, cold, coldAfter, coldCache, memory, ...flags } = options
  const settings = path === undefined ? {} : await readConfigFile(reader, path)
  const nested = (setting: string, given: Record<string, unknown>) => {
    const named = Object.entries(given).filter(([, value]) => value !== undefined)
    return named.length === 0 ? {} : { [setting]: { ...(settings[setting] as object), ...Object.fromEntries(named) } }
  }
  const certificates = nested('peerTls', { certificate: peerCert, key: peerKey, authority: peerCa })
  const tiers = nested('cold', { location: cold, afterSeconds: coldAfter, cacheBytes: coldCache })
  const budget = nested('memory', { total: memory })
  const config = checkConfig(
    { ...settings, ...flags, ...certificates, ...tiers, ...budget },
    path ?? 'the command line',
  )
  const whole = serverBudget(reader, config.memory)
  // A pipe cannot be read again.
  if (path === undefined || statSync(path).isFile())
    restartWithFlags(missingCollectorFlags(config.limits.connections, whole), whole)
  if (config.processes !== undefined) {
    const { supervise } = await import('../supervisor/supervisor.ts')
    return supervise(config, stopSignal())
  }
  refuseStores(config.data)
  await serveNode(config, {
    io: nodeIo({ logLevel: config.log, ...workerLimits(whole) }),
    stop: stopSignal(),
    demo: demoControl(),
  })
}

/** Resolves at the first signal to stop. The second one ends the process at once. */
export function stopSignal(): Promise<void> {
  return new Promise((resolve) => {
    const stop = () => {
      process.once('SIGINT', () => process.exit(130))
      resolve()
    }
    process.once('SIGTERM', stop)
    process.once('SIGINT', stop)
    process.once('disconnect', stop)
    // The parent may have gone while this process was loading.
    if (process.connected === false) stop()
    process.channel?.unref?.()
  })
}

export type { RunningNode }
