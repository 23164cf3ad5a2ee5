/**
 * `lattice demo`: a cluster on this host with the Chinook sample data (a music shop), and a shell when there is somebody
 * at a terminal.
 *
 *   --nodes 1      a node of its own, in this process, its data in DIR
 *   otherwise      processes, their data in DIR/node-N; ports count up from those given
 *
 * Data is kept between runs; the sample is loaded into an empty database only, before anybody is served. Of several nodes the
 * first does it while it is alone, and the others join it.
 *
 * Not here: the processes (demo-cluster.ts), the shell (sql-command.ts), the node (node/).
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { Listr } from 'listr2'
import { DbError } from '../../base/index.ts'
import { type NodeIo, nodeIo } from '../../io/node/index.ts'
import { checkConfig, formatAddress, parseAddress, type RunningNode, startNode } from '../../node/index.ts'
import { initialization, sampleFile } from '../server/initialization.ts'
import { stopSignal } from '../server/start-command.ts'
import { runSql } from '../shell/sql-command.ts'
import { processScreen } from '../terminal.ts'
import { DemoCluster } from './demo-cluster.ts'
import { demoCommand } from './demo-shell.ts'

export interface DemoOptions {
  readonly nodes: number
  readonly data: string
  readonly pg: string
  readonly http: string
  readonly peer: string
  readonly empty?: boolean
  /** commander's way to say --no-shell. */
  readonly shell: boolean
}

const mostNodes = 9

export async function runDemo(options: DemoOptions): Promise<void> {
  const { nodes, data } = options
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > mostNodes)
    throw new DbError('invalid_parameter_value', `--nodes must be an integer from 1 to ${mostNodes}`)
  if (nodes === 1 && existsSync(join(data, 'node-1'))) {
    throw new DbError('object_not_in_prerequisite_state', `${data} holds a multi-node demo`, {
      hint: 'Omit --nodes, or choose another directory with --data.',
    })
  }
  const io = nodeIo({ logLevel: 'warn' })
  if (nodes === 1) await runOne(io, options)
  else await runSeveral(io, options)
  await io.stop()
}

async function runOne(io: NodeIo, { data, pg, http, empty, shell }: DemoOptions): Promise<void> {
  const config = checkConfig({ data, pg, http, log: 'warn' }, 'the command line')
  const prepare = initialization(io, empty === true ? undefined : sampleFile)
  let node!: RunningNode
  const task = async () => void (node = await startNode(config, { io, prepare }))
  await new Listr([{ title: 'Starting a node', task }]).run()
  // Before the greeting, which tells a script that it may send signals.
  const stopped = isInteractive(shell) ? undefined : stopSignal()
  const url = `postgres://lattice@127.0.0.1:${node.pgPort}/lattice`
  const { write } = processScreen()
  write(
    [
      `LatticeDB serves PostgreSQL clients at ${url}`,
      `Web console: http://127.0.0.1:${node.httpPort}/`,
      `Health and metrics: /readyz and /metrics on the same port. Data: ${data}`,
      `Try: psql ${url} -c 'select name, title from artist join album using (artist_id) limit 5'`,
      '',
    ].join('\n'),
  )
  await (stopped ?? runSql(url, {}))
  await node.stop()
}

async function runSeveral(io: NodeIo, options: DemoOptions): Promise<void> {
  const { data, empty, shell } = options
  const first = {
    pg: parseAddress(options.pg, '--pg'),
    http: parseAddress(options.http, '--http'),
    peer: parseAddress(options.peer, '--peer'),
  }
  const cluster = await DemoCluster.plan(io, data, options.nodes, first, empty === true ? undefined : sampleFile)
  const stopped = stopSignal()
  const { write } = processScreen()
  try {
    const ended = await Promise.race([raise(cluster, empty !== true).then(() => false), stopped.then(() => true)])
    if (ended) return
    write(greeting(cluster, data))
    if (isInteractive(shell)) {
      const commands = new Map([['\\demo', demoCommand(cluster, write)]])
      await Promise.race([runSql(`${cluster.url}?connect_timeout=3`, {}, commands), stopped])
    } else await stopped
  } finally {
    await cluster.stop()
  }
}

/** Brings the cluster up, saying how far it is. */
async function raise(cluster: DemoCluster, withSample: boolean): Promise<void> {
  const { nodes, isNew } = cluster
  const start = (numbers: readonly number[]) => {
    for (const number of numbers) cluster.launch(number)
    return numbers.map((number) => ({
      title: `Node ${number} at ${formatAddress(cluster.node(number).pg)}`,
      task: () => cluster.ready(number),
    }))
  }
  const all = nodes.map(({ number }) => number)
  const steps = new Listr([])
  if (isNew) {
    const title = withSample ? 'Starting node 1 with the sample data' : 'Starting node 1'
    steps.add({ title, task: (_, task) => task.newListr(start([1])) })
  }
  steps.add([
    {
      title: isNew ? 'Starting the other nodes' : `Starting ${nodes.length} nodes`,
      task: (_, task) => task.newListr(start(isNew ? all.slice(1) : all), { concurrent: true }),
    },
    { title: 'Replicating partitions', task: () => cluster.replicated() },
  ])
  await steps.run()
}

function isInteractive(shell: boolean): boolean {
  return shell && process.stdin.isTTY === true
}

function greeting(cluster: DemoCluster, data: string): string {
  const [{ http }, { pg }] = cluster.nodes
  return [
    `LatticeDB serves PostgreSQL clients at ${cluster.url}`,
    `Any node serves all data: psql -h ${pg.host} -p ${pg.port} -U lattice lattice`,
    `Web console: http://${formatAddress(http)}/`,
    `Health, metrics and status of node 1: /readyz, /metrics and /status on the same port. Data: ${data}`,
    `Try: \\demo kill 1, then select name, title from artist join album using (artist_id) limit 5;`,
    '',
  ].join('\n')
}
