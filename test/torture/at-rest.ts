/** Adds key rotations and moves to a faulty cold store to the storage torture, and checks the state that they leave. */
import { strict as assert } from 'node:assert'
import type { Io } from '../../src/io/index.ts'
import {
  type CommitLog,
  inspectStorage,
  KeyRotation,
  type Keyring,
  type LsmEngine,
  openKeyring,
} from '../../src/storage/index.ts'
import type { SimRandom, SimWorld } from '../../src/testing/index.ts'
import type { SimDisk } from '../../src/testing/sim-disk.ts'

export interface AtRestPlan {
  /** The first incarnation with a key; earlier ones write plaintext. Undefined: none. */
  readonly encryptFrom: number | undefined
  readonly cold: boolean
}

const location = 's3://bucket/cold'
const foreignObject = 'ffffffffffffffffffffffff-1-000000000000.table'
const masterKey = (generation: number): Uint8Array => new Uint8Array(32).fill(generation)
/** The starts of a plaintext SSTable footer and log group. */
const plaintextMarks = ['LATTTBL1', 'Goup']

export class AtRest {
  /** Totals of all runs, which show that the torture reaches these paths. */
  static readonly seen = { rotations: 0, coldTables: 0 }
  readonly #world: SimWorld
  readonly #disk: SimDisk
  readonly #plan: AtRestPlan
  #incarnation = 0
  /** The operator's current master key, and the last one that a node confirmed. */
  #master = 1
  #confirmed = 1
  #node!: { io: Io; directory: string; keys: Keyring | undefined }
  #engine!: LsmEngine
  #rotation: KeyRotation | undefined

  constructor(world: SimWorld, disk: SimDisk, plan: AtRestPlan) {
    this.#world = world
    this.#disk = disk
    this.#plan = plan
    world.s3.objects(location).set(foreignObject, new Uint8Array(1))
    // The model's reads expect no errors, so only writes and listings fail.
    world.s3.onRequest = ({ kind }) =>
      kind !== 'get' && world.random.chance(0.1)
        ? world.random.pick(['unavailable', 'lost-response'] as const)
        : undefined
  }

  readonly #key = async (): Promise<Uint8Array> => masterKey(this.#master)

  async open(io: Io, directory: string) {
    const encrypted = this.#incarnation++ >= (this.#plan.encryptFrom ?? Number.POSITIVE_INFINITY)
    const oldKey = this.#master === this.#confirmed ? undefined : async () => masterKey(this.#confirmed)
    await io.disk.makeDirectory(directory)
    const keys = await openKeyring(
      io,
      directory,
      encrypted ? { key: this.#key, oldKey, encryptExisting: true } : undefined,
    )
    this.#confirmed = this.#master
    this.#node = { io, directory, keys }
    return { keys, cold: this.#plan.cold ? { location, afterSeconds: 0, cacheBytes: 6000 } : undefined }
  }

  attach(log: CommitLog, engine: LsmEngine): void {
    const { io, directory, keys } = this.#node
    this.#engine = engine
    this.#rotation = keys && new KeyRotation(io, directory, keys, this.#key, [log, engine])
  }

  async step(random: SimRandom): Promise<void> {
    const rotation = this.#rotation
    if (this.#plan.cold && random.chance(0.15)) void this.#engine.moveCold().catch(() => undefined)
    if (rotation !== undefined && random.chance(0.06)) await rotation.rotateDataKey()
    if (rotation !== undefined && random.chance(0.03)) {
      this.#master++
      await rotation.rotateMasterKey()
      this.#confirmed = this.#master
    }
  }

  /** Lets background work end, and then checks every file and object. */
  async finish(): Promise<void> {
    const { io, directory, keys } = this.#node
    const pause = () => new Promise<void>((done) => io.tasks.after(6000, done))
    this.#world.s3.onRequest = undefined
    await this.#engine.compact()
    for (let i = 0; i < 3; i++) await pause()
    assert.equal(
      this.#rotation?.status().state ?? 'encrypted',
      'encrypted',
      this.#rotation?.status().error ?? 'still rotating',
    )
    const report = await inspectStorage(io, directory, { key: masterKey(this.#master), cold: location })
    assert.deepEqual(report.problems, [])
    const objects = this.#world.s3.objects(location)
    const named = new Set(report.tables.flatMap(({ object }) => object ?? []))
    assert.deepEqual([...objects.keys()].sort(), [...named, foreignObject].sort(), 'leaked or lost objects')
    assert.ok((this.#engine.stats().tiers?.cacheBytes ?? 0) <= 6000, 'the cache exceeds its limit')
    AtRest.seen.coldTables += named.size
    if (keys === undefined) return
    AtRest.seen.rotations += keys.active - 1
    const files = this.#disk.paths().map((path) => {
      const bytes = new Uint8Array(this.#disk.file(path).length)
      this.#disk.file(path).read(bytes, 0, bytes.length, 0)
      return [path, bytes] as const
    })
    for (const [name, bytes] of [...files, ...objects])
      assert.ok(!plaintextMarks.some((mark) => Buffer.from(bytes).includes(mark)), `plaintext in ${name}`)
  }

  async close(): Promise<void> {
    await this.#rotation?.stop()
  }
}
