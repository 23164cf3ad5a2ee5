/** Turns a run's read set into watches: the hash keys by which a changed row finds its queries, and the test that follows. */
import { getOrInsert, knobs, probe, type Timestamp } from '../../base/index.ts'
import {
  accepts,
  isKnown,
  type Key,
  KeySet,
  type Opening,
  type Operand,
  type Row,
  type ScanSite,
  type Term,
} from '../../sql/execute/reads/read-predicate.ts'
import type { ReadRecorder } from '../../sql/execute/reads/read-recorder.ts'
import type { TypeContext, Value } from '../../sql/types/type.ts'
import { valueBytes } from '../../sql/types/value-bytes.ts'
import type { RowChange } from '../cdc/row-changes.ts'

/** Estimate: a watch or an opening without its values. */
const objectBytes = 160
/** Estimate: a key's entries in a watch and in the index. */
const keyBytes = 64

export interface Watcher {
  /**
   * Called for each selected change, in commit order, and repeated at once if it is selected in several ways. The change may
   * lie above the router's `resolved`.
   */
  changed(change: RowChange): void
  /** Called when `resolved` has advanced after a call of `changed`. */
  resolved(): void
  /** A result from before the timestamp cannot be brought up to date by changes. */
  invalidate(at: Timestamp): void
  /** The same after DDL, when the new run is less urgent. */
  redefine(at: Timestamp): void
  /** The result must be computed at the present time. */
  expire(): void
}

/** Selects the changes of a site's columns whose old or new row has one of the keys, and passes one of the openings. */
export interface Watch {
  readonly watcher: Watcher
  readonly site: ScanSite
  readonly operands: readonly Operand[]
  /** Equal for watches that can share a hash table. */
  readonly route: string
  keys: readonly Key[]
  /** Undefined if the key decides. */
  openings: readonly Opening[] | undefined
  readsClock: boolean
}

/** The keys of all rows that a term accepts, if `operands` is the whole of it, or of one alternative. */
interface Guard {
  readonly operands: readonly Operand[]
  readonly keys: readonly Key[]
}

const unguarded: readonly Guard[] = [{ operands: [], keys: [''] }]

/** A collision only tests a change in vain. */
const joinKeys = (a: Key, b: Key): Key => `${a},${b}`

/** Returns NULL if the row has no key. */
export function keyOf(operands: readonly Operand[], row: Row, types: TypeContext): Key | null {
  let key: Key = ''
  for (let i = 0; i < operands.length; i++) {
    const part = operands[i].key(row, types)
    if (part === null) return null
    key = i === 0 ? part : joinKeys(key, part)
  }
  return key
}

export function passes({ site, openings, readsClock }: Watch, row: Row, types: TypeContext): boolean {
  if (openings === undefined) return true
  for (const { args, last } of openings)
    if (accepts(site.predicate, row, args, readsClock, types) && (last === undefined || !site.sortsAfter!(row, last)))
      return true
  return false
}

/**
 * @param precision 'exact' holds until the first selected change. 'conditions' ignores where ordered scans stopped, and 'keys'
 * keeps only equalities
 */
export function watchesOf(watcher: Watcher, reads: ReadRecorder, precision: 'exact' | 'conditions' | 'keys'): Watch[] {
  const { readsClock } = reads
  const watches: Watch[] = []
  for (const [site, all] of reads.scans) {
    if (precision !== 'exact') for (const opening of all) opening.last = undefined
    const { predicate } = site
    const lookup = all.every(({ last }) => last === undefined) ? lookupGuards(predicate, all, readsClock) : undefined
    const openings = lookup || precision === 'keys' || all.length > knobs.maxLiveOpenings ? undefined : all
    for (const { operands, keys } of lookup ?? merged(all.flatMap(({ args }) => guardsOf(predicate, args, readsClock))))
      watches.push({ watcher, site, operands, route: `${site.id} ${idOf(operands)}`, keys, openings, readsClock })
  }
  return watches
}

export function watchBytes(watches: readonly Watch[]): number {
  let bytes = 0
  for (const { keys, openings = [] } of watches) {
    bytes += objectBytes * (1 + openings.length)
    for (const key of keys) bytes += keyBytes + (typeof key === 'string' ? key.length : 0)
    for (const { args } of openings)
      for (const arg of args)
        bytes += arg instanceof KeySet ? objectBytes + keyBytes * arg.size : valueBytes(arg ?? null)
  }
  return bytes
}

const idOf = (operands: readonly Operand[]): string =>
  operands.length === 1 ? operands[0].id : operands.map(({ id }) => id).join(' ')
const sizeOf = (guards: readonly Guard[]): number => guards.reduce((sum, { keys }) => sum + keys.length, 0)

/** Returns undefined unless each pass looked up one key, as the inner side of a join does. */
function lookupGuards(term: Term, openings: readonly Opening[], readsClock: boolean): Guard[] | undefined {
  if (term.kind !== 'equal') return undefined
  const keys = new Set<Key>()
  for (const { args } of openings) {
    const key = args[term.arg]
    if (key instanceof KeySet || !isKnown(term, args, readsClock)) return undefined
    if (key !== null) keys.add(key)
  }
  return keys.size === 0 ? [] : [{ operands: [term.operand], keys: [...keys] }]
}

/** Returns one guard for each list of operands, or `unguarded` above the budget. */
function merged(guards: readonly Guard[]): readonly Guard[] {
  if (guards.includes(unguarded[0])) return unguarded
  if (guards.length <= 1) return guards
  const byOperands = new Map<string, { operands: readonly Operand[]; keys: Set<Key> }>()
  for (const { operands, keys } of guards) {
    const id = idOf(operands)
    const union = getOrInsert(byOperands, id, () => ({ operands, keys: new Set<Key>() })).keys
    for (const key of keys) union.add(key)
    if (union.size <= knobs.maxLiveReadKeys) continue
    probe('liveReadsWidened')
    return unguarded
  }
  return Array.from(byOperands.values(), ({ operands, keys }) => ({ operands, keys: [...keys] }))
}

/** Weakens a term to equalities in disjunctive normal form. Empty if it accepts no row. */
function guardsOf(term: Term, args: readonly Value[], readsClock: boolean): readonly Guard[] {
  switch (term.kind) {
    case 'and':
      return term.terms.reduce((guards, part) => both(guards, guardsOf(part, args, readsClock)), unguarded)
    case 'or':
      return merged(term.terms.flatMap((part) => guardsOf(part, args, readsClock)))
    case 'flag':
      return args[term.arg] === undefined || args[term.arg] === true ? unguarded : []
    case 'equal': {
      if (!isKnown(term, args, readsClock)) return unguarded
      const value = args[term.arg]
      const keys = value instanceof KeySet ? [...value] : value === null ? [] : [value]
      return keys.length === 0 ? [] : [{ operands: [term.operand], keys }]
    }
    case 'unrejected':
    case 'test':
      return unguarded
  }
}

function both(a: readonly Guard[], b: readonly Guard[]): readonly Guard[] {
  if (a === unguarded || b === unguarded) return a === unguarded ? b : a
  const [left, right] = [sizeOf(a), sizeOf(b)]
  // A product must not multiply long lists. The longer one is the more likely to be selective.
  if (left * right > Math.max(left, right, knobs.maxLiveGuards)) return left < right ? b : a
  return a.flatMap((first) =>
    b.flatMap((second): Guard | [] => {
      const isSame = idOf(first.operands) === idOf(second.operands)
      const keys = isSame
        ? first.keys.filter((key) => second.keys.includes(key))
        : first.keys.flatMap((key) => second.keys.map((other) => joinKeys(key, other)))
      return keys.length === 0
        ? []
        : { operands: isSame ? first.operands : [...first.operands, ...second.operands], keys }
    }),
  )
}
