/**
 * Descriptors of one kind, never changed in place: a large base that snapshots share, and what changed since.
 *
 *   base     10 000 descriptors, with an index of names made once ┐
 *   changed  the last few: replaced, added, dropped (undefined)   ┘ copied by every change; laid into a new base when it grows
 *
 * So a change to a schema of many objects costs what it changes, not what there is.
 *
 * Not here: what the kinds are, look-ups across kinds (catalog.ts).
 */
import { knobs } from '../../base/index.ts'
import type { Descriptor } from './descriptors.ts'

export type Identity = string | number

interface Base {
  readonly map: ReadonlyMap<Identity, Descriptor>
  names: Map<string, Identity> | undefined
  /** What tests have chosen of it. */
  readonly chosen: Map<Test, readonly [Identity, Descriptor][]>
}

export type Test = (d: Descriptor) => boolean

/** What an object is found by: its name within its schema, where it has one. Extensions are no part of theirs. */
export function nameOf(d: Descriptor): string {
  const { schema, name } = d as { schema?: number; name: string }
  return schema === undefined || d.kind === 'extension' || d.kind === 'collation' ? name : `${schema}.${name}`
}

function baseOf(map: ReadonlyMap<Identity, Descriptor>): Base {
  return { map, names: undefined, chosen: new Map() }
}

export class Layer {
  static readonly empty = new Layer(baseOf(new Map()), new Map())

  readonly #base: Base
  readonly #changed: ReadonlyMap<Identity, Descriptor | undefined>
  #changedNames: Map<string, Descriptor> | undefined
  readonly #chosen = new Map<Test, readonly Descriptor[]>()

  private constructor(base: Base, changed: ReadonlyMap<Identity, Descriptor | undefined>) {
    this.#base = base
    this.#changed = changed
  }

  get(id: Identity): Descriptor | undefined {
    const d = this.#changed.get(id)
    return d !== undefined || this.#changed.has(id) ? d : this.#base.map.get(id)
  }

  sharesStorage(other: Layer): boolean {
    return this.#base === other.#base
  }

  /** All descriptors in the order they came, replaced ones in their old place. */
  values(): Iterable<Descriptor> {
    return this.#changed.size === 0 ? this.#base.map.values() : this.#merged()
  }

  *#merged(): Iterable<Descriptor> {
    for (const [id, d] of this.#base.map) {
      const now = this.#changed.has(id) ? this.#changed.get(id) : d
      if (now !== undefined) yield now
    }
    for (const [id, d] of this.#changed) if (d !== undefined && !this.#base.map.has(id)) yield d
  }

  /** The few descriptors that a test holds for. It is remembered: always the same function is to be given. */
  where(test: Test): readonly Descriptor[] {
    const known = this.#chosen.get(test)
    if (known !== undefined) return known
    const { map, chosen } = this.#base
    let found = chosen.get(test)
    if (found === undefined) {
      found = [...map].filter(([, d]) => test(d))
      chosen.set(test, found)
    }
    const out = found.flatMap(([id, d]) => (this.#changed.has(id) ? [] : [d]))
    for (const d of this.#changed.values()) if (d !== undefined && test(d)) out.push(d)
    this.#chosen.set(test, out)
    return out
  }

  /** The descriptor of a name ("schema.name", or the name alone where the kind has no schemas). */
  named(name: string): Descriptor | undefined {
    if (this.#changedNames === undefined) {
      this.#changedNames = new Map()
      for (const d of this.#changed.values()) if (d !== undefined) this.#changedNames.set(nameOf(d), d)
    }
    const changed = this.#changedNames.get(name)
    if (changed !== undefined) return changed
    const base = this.#base
    if (base.names === undefined) {
      base.names = new Map()
      for (const [id, d] of base.map) base.names.set(nameOf(d), id)
    }
    const id = base.names.get(name)
    // One that was dropped or renamed since is not what the name means.
    return id === undefined || this.#changed.has(id) ? undefined : base.map.get(id)
  }

  /** What is not as in an earlier layer: added, replaced or dropped. */
  differences(earlier: Layer): Identity[] {
    if (earlier === this) return []
    const maps = [this.#changed, earlier.#changed]
    if (earlier.#base !== this.#base) maps.push(this.#base.map, earlier.#base.map)
    return [...new Set(maps.flatMap((map) => [...map.keys()]))].filter((id) => this.get(id) !== earlier.get(id))
  }

  /** The next layer; undefined drops. */
  with(changes: Iterable<readonly [Identity, Descriptor | undefined]>): Layer {
    const changed = new Map(this.#changed)
    for (const [id, d] of changes) {
      if (d === undefined && !this.#base.map.has(id)) changed.delete(id)
      else changed.set(id, d)
    }
    if (changed.size <= knobs.maxCatalogLayerChanges) return new Layer(this.#base, changed)
    const map = new Map(this.#base.map)
    const names = this.#base.names && new Map(this.#base.names)
    for (const [id, d] of changed) {
      const before = map.get(id)
      if (before !== undefined && names?.get(nameOf(before)) === id) names.delete(nameOf(before))
      if (d === undefined) map.delete(id)
      else map.set(id, d)
      if (d !== undefined) names?.set(nameOf(d), id)
    }
    return new Layer({ ...baseOf(map), names }, new Map())
  }
}
