/**
 * Finds the difference between a device's rows and a new result in one round trip, with no state on the server. The device
 * sends an invertible Bloom lookup table (Goodrich and Mitzenmacher, 2011) of its edges. An edge is the hash of two adjacent
 * rows, so the set of edges also fixes the order. Browsers load this module too.
 *
 *   cell: u32 XOR of the keys' high bits │ u32 XOR of their low bits │ u32 XOR of their checksums       little-endian
 */

/** Format: a key enters one cell in each of this many equal parts of the table. */
const parts = 4
/** Format: the 32-bit words of a cell. */
const cellWords = 3
/** Format: the bytes of a cell. */
export const cellBytes = 4 * cellWords
/** Estimate: a changed row changes four edges, so this many cells resolve about 15 rows. */
const firstCells = 96
/** Limit: about 1,100 changed rows. With more, the whole result is sent. */
export const maxCells = 6144

const word = 2 ** 32

function scramble(value: number): number {
  const once = Math.imul(value ^ (value >>> 16), 0x7feb352d)
  const twice = Math.imul(once ^ (once >>> 15), 0x846ca68b)
  return (twice ^ (twice >>> 16)) >>> 0
}

/** Keys have 52 bits, so that they are JSON numbers. */
const keyOf = (a: number, b: number): number => (scramble(a ^ scramble(b)) >>> 12) * word + scramble(b + scramble(a))
const salted = (key: number, salt: number): number => scramble(scramble(key ^ salt) + Math.floor(key / word) + salt)
const combine = (first: number, second: number): number =>
  keyOf(salted(second, salted(first, 1)), salted(first, salted(second, 2)))

/** @param text an encoded row */
export function rowHash(text: string, seed: number): number {
  let [a, b] = [seed | 0, ~seed]
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i)
    a = Math.imul(a ^ unit, 0x9e3779b1)
    a ^= a >>> 15
    b = Math.imul(b + unit, 0x85ebca77)
    b ^= b >>> 13
  }
  return keyOf(a, b)
}

/** Edge i joins the rows i and i + 1. Equal rows are told apart by their occurrence, so all edges differ. */
export function edgesOf(hashes: readonly number[]): number[] {
  const occurrences = new Map<number, number>()
  const ids = hashes.map((hash) => {
    const earlier = occurrences.get(hash) ?? 0
    occurrences.set(hash, earlier + 1)
    return earlier === 0 ? hash : combine(hash, earlier)
  })
  return ids.slice(1).map((id, i) => combine(ids[i], id))
}

/** The size of a first sketch. */
export const cellsFor = (rows: number): number => Math.min(firstCells, parts * (rows + 2))

export const isSketch = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array &&
  value.length > 0 &&
  value.length <= maxCells * cellBytes &&
  value.length % (parts * cellBytes) === 0

/** Adds the key, or removes it if it is present. */
function toggle(table: Uint32Array, key: number, touched?: number[]): void {
  const partCells = table.length / cellWords / parts
  const checksum = salted(key, 3)
  for (let part = 0; part < parts; part++) {
    const at = cellWords * (part * partCells + (salted(key, 4 + part) % partCells))
    table[at] ^= Math.floor(key / word)
    table[at + 1] ^= key
    table[at + 2] ^= checksum
    touched?.push(at)
  }
}

export function sketchOf(edges: readonly number[], cells: number): Uint8Array {
  const table = new Uint32Array(cells * cellWords)
  for (const edge of edges) toggle(table, edge)
  return new Uint8Array(table.buffer)
}

/** Returns the edges that only one side has, or undefined if the sketch is too small. */
function difference(sketch: Uint8Array, edges: readonly number[]): Set<number> | undefined {
  const table = new Uint32Array(Uint8Array.from(sketch).buffer)
  for (const edge of edges) toggle(table, edge)
  const found = new Set<number>()
  const candidates = Array.from({ length: table.length / cellWords }, (_, cell) => cell * cellWords)
  // Each key empties a cell for good. The bound also ends the loop for a corrupt sketch.
  for (let left = candidates.length; left > 0 && candidates.length > 0;) {
    const at = candidates.pop()!
    const key = table[at] * word + table[at + 1]
    if (key === 0 || salted(key, 3) !== table[at + 2]) continue
    found.add(key)
    toggle(table, key, candidates)
    left--
  }
  return table.every((value) => value === 0) ? found : undefined
}

/**
 * Returns the result as the JSON of rows and runs `[edge, count]`, or the cells of the sketch to ask for instead.
 * @param rows the encoded rows of the new result
 */
export function resumeFrom(sketch: Uint8Array, seed: number, rows: readonly string[]): string | number {
  const edges = edgesOf(rows.map((row) => rowHash(row, seed)))
  const unknown = difference(sketch, edges)
  if (unknown === undefined) {
    const cells = Math.min(maxCells, (8 * sketch.length) / cellBytes)
    const isWorthwhile = rows.reduce((sum, { length }) => sum + length, 0) > 3 * cells * cellBytes
    return isWorthwhile && cells * cellBytes > sketch.length ? cells : `[${rows}]`
  }
  const edits: string[] = []
  for (let first = 0, last = 0; first < rows.length; first = ++last) {
    while (last < edges.length && !unknown.has(edges[last])) last++
    edits.push(last === first ? rows[first] : `[${edges[first]},${last - first + 1}]`)
  }
  return `[${edits}]`
}
