/** Runs one node as the whole of this process. */
import nodeModule from 'node:module'
import { parseKnobs, setKnobs } from '../../base/index.ts'
import type { NodeIo } from '../../io/node/index.ts'
import {
  type NodeConfig,
  type NodeOptions,
  type RunningNode,
  readFailpoints,
  serverBudget,
  startNode,
} from '../../node/index.ts'
import { tuneCollector } from './collector-flags.ts'
import { collectWhenIdle } from './idle-collection.ts'
import { initialization } from './initialization.ts'
import { smallBuffers } from './small-budget.ts'

export interface ServeOptions extends Pick<NodeOptions, 'supervision' | 'demo'> {
  readonly io: NodeIo
  readonly stop: Promise<void>
  readonly onReady?: (node: RunningNode) => void
}

/** Resolves when the node has stopped. Throws if it cannot start. */
export async function serveNode(config: NodeConfig, { io, stop, onReady, ...options }: ServeOptions): Promise<void> {
  const budget = serverBudget(io, config.memory, options.supervision?.stores)
  tuneCollector(config.limits.connections, budget)
  const failpoints = readFailpoints(process.env.LATTICE_FAILPOINTS)
  if (failpoints !== undefined) io.log.warn('failpoints', { ...failpoints })
  const changed = process.env.LATTICE_KNOBS ? parseKnobs(process.env.LATTICE_KNOBS) : undefined
  setKnobs({ ...smallBuffers(budget), ...changed })
  if (changed !== undefined) io.log.warn('knobs', changed)
  // A stop during startup does not wait: the next start resumes the work.
  let node: RunningNode | undefined
  void stop.then(() => node ?? process.exit(0))
  process.on('SIGHUP', () => void node?.reloadCertificates())
  node = await startNode(config, {
    ...options,
    io,
    failpoints,
    warmsUpWhenIdle: true,
    prepare: initialization(io, config.init),
  })
  onReady?.(node)
  // Node would keep a copy of each module's compiled code until it exits. Deno lacks the function.
  nodeModule.flushCompileCache?.()
  collectWhenIdle()
  await stop
  await node.stop()
  await io.stop()
}
