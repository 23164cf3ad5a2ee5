/** Keeps a node's history in its HISTORY file, presents it to peers and checks theirs. A refused node fences itself. */
import { checkVersion, type DbError, formats } from '../../base/index.ts'
import {
  checksum,
  isRun,
  type Membership,
  NodeHistory,
  type NodeIdentity,
  type Run,
  type StoredHistory,
} from '../../cluster/index.ts'
import { type Io, readText } from '../../io/index.ts'
import { replaceFile } from '../../storage/replace-file.ts'
import type { PeerWitness } from '../../wire/index.ts'
import { Fenced, fenceMember } from './fencing.ts'

const historyFile = 'HISTORY'
const gossipPrefix = 'run '

/** A missing or damaged file only weakens the check, so it counts as empty. */
async function readHistory(io: Io, directory: string): Promise<StoredHistory> {
  const path = `${directory}/${historyFile}`
  const text = (await io.disk.list(directory)).includes(historyFile) ? await readText(io, path) : ''
  const [line, sum] = text.split('\n')
  if (sum !== String(checksum(Buffer.from(line)))) return { runs: [], seen: {} }
  const { format, ...history } = JSON.parse(line)
  checkVersion(formats.nodeHistory, format, path)
  return history
}

function writeHistory(io: Io, directory: string, history: StoredHistory): Promise<void> {
  const line = JSON.stringify({ format: formats.nodeHistory.current, ...history })
  return replaceFile(
    io,
    io.disk,
    `${directory}/${historyFile}`,
    Buffer.from(`${line}\n${checksum(Buffer.from(line))}\n`),
  )
}

export function secondCluster(cluster: string): Fenced {
  return new Fenced(
    `this node is fenced: it founded a second cluster at the address of a member of cluster ${cluster}`,
    'Keep this directory if clients wrote to it. Start the node on a new directory with --join and the address of a ' +
      'member of that cluster, then decommission its former node id.',
  )
}

export class PeerHistory implements PeerWitness {
  readonly #io: Io
  readonly #directory: string
  readonly #history: NodeHistory
  #membership: Membership | undefined
  #written: string | undefined
  #ended = false

  private constructor(io: Io, directory: string, history: NodeHistory) {
    this.#io = io
    this.#directory = directory
    this.#history = history
  }

  /** Begins a run, durably. */
  static async open(io: Io, directory: string, { incarnation }: NodeIdentity, founded: boolean): Promise<PeerHistory> {
    const stored = founded ? { runs: [], seen: {}, founded } : await readHistory(io, directory)
    const run: Run = [incarnation, Buffer.from(io.random.bytes(8)).toString('hex'), 0]
    const history = new NodeHistory(stored, run, (next) => writeHistory(io, directory, next))
    await history.save(true)
    return new PeerHistory(io, directory, history)
  }

  get runs(): readonly Run[] {
    return this.#history.runs
  }

  objection(node: number, runs: readonly Run[]): DbError | undefined {
    if (this.#history.accepts(node, runs)) return undefined
    return new Fenced(
      `this node is fenced: its directory is an old copy, and the cluster has seen node ${node} in a later state`,
      `Start the node on its newest directory. If that is lost, decommission node ${node} and join a new node; keep this ` +
        'directory until the cluster is healthy. If a majority has only copies, run "lattice recover" on them.',
    )
  }

  connected(node: number, run: Run): void {
    this.#history.remember(node, run)
    void this.#save()
  }

  refused(reason: DbError): void {
    if (this.#ended) return
    this.#ended = true
    const stop = (): void => this.#io.fatal(`${reason.message}. ${reason.hint}`, reason)
    fenceMember(this.#io, this.#directory, reason).then(stop, stop)
  }

  mistakenFor(cluster: string, node: number | undefined): void {
    if (this.#history.isLoneFounder && node === this.#membership?.self.nodeId) this.refused(secondCluster(cluster))
  }

  follow(membership: Membership): void {
    this.#membership = membership
    membership.onInfo(({ key, value }) => {
      if (key.startsWith(gossipPrefix) && isRun(value))
        this.#history.overhear(Number(key.slice(gossipPrefix.length)), value)
    })
  }

  /**
   * Call it periodically. An idle node writes nothing.
   * @param written changes whenever the node has written anything that a copy would lack
   */
  async update(written: string): Promise<void> {
    const advances = written !== this.#written
    this.#written = written
    if (advances) this.#history.advance()
    await this.#save()
    if (advances) this.#membership?.publishLazily(gossipPrefix + this.#membership.self.nodeId, this.runs.at(-1)!)
  }

  /** Waits for the writes in flight. Later changes are not saved. */
  async close(): Promise<void> {
    const saved = this.#save()
    this.#ended = true
    await saved
  }

  async #save(): Promise<void> {
    if (this.#history.isSaved || this.#ended) return
    await this.#history.save().catch((error: Error) => this.#io.log.warn('history-not-saved', { error: error.message }))
  }
}
