/**
 * A run: some versions in key order whose columns lie in typed arrays: a block's directory, or a copy of a memtable
 * leaf. All reading above the memtable works on runs, so that its loops see one shape.
 *
 *   i         0      1      2   …
 *   start     key start in slab; key length in info; then the value, up to valueEnd
 *   info      bits 0–13 key length │ sameKey: an older version of the key before │ deletion
 *
 * The run of a column block has only keys. Its values are in `columns`, and `valueEnd` is the end of the key.
 *
 * Not here: where runs come from (block.ts, memtable-feed.ts).
 */
import type { Slab } from '../engine.ts'
import type { StoredColumns } from './columnar/stored-columns.ts'
import { commonPrefix, compareAt, keyWord } from './order.ts'

export const keyLengthMask = 0x3fff
export const sameKeyBit = 0x4000
export const deletionBit = 0x8000

/** Keeps the compiler from removing reads that only warm the cache. */
const prefetched = new Float64Array(1)

export class Run implements Slab {
  // What a point read looks at comes first: V8 lays fields out in this order, and a block's run is mostly in no cache.
  view: DataView
  count: number
  /** Leading bytes that all keys share. */
  prefix = 0
  /** Of a block whose keys have one version each, no deletion, and one length: that length; else 0. */
  evenKeys = 0
  /** The key words of a block's ends, as signed integers. */
  firstWord = 0
  lastWord = 0
  /** Whether each key word is where `interpolate` expects it, as those of numbered rows are. */
  isEvenlySpaced = false
  /** In row blocks: where the directory begins in `view`, so that one entry is read without going to each column. */
  directory = 0
  columns: StoredColumns | undefined = undefined
  /** Whether `columns` has exceptions, which saves a point read a cache miss. */
  hasExceptions = false
  /** Set by those who read a cached block, for the cache to know. */
  used = false
  /** Whether a reader has taken the block since it was decoded. */
  taken = false
  /** Key words behind the prefix, in blocks: a search touches these few lines instead of keys all over the block. */
  words: Uint32Array | undefined
  bytes: Uint8Array
  start: Int32Array
  valueEnd: Int32Array
  info: Uint16Array
  timestamp: Float64Array
  /** The newest timestamp of a run that has one version of every key and no deletions; else infinite. */
  newestOfPlain = Number.POSITIVE_INFINITY
  /** The size of a block in memory, and of the arrays and objects beside it. */
  size: number
  extraBytes = 0

  constructor(
    bytes: Uint8Array,
    view: DataView,
    count: number,
    start: Int32Array,
    valueEnd: Int32Array,
    info: Uint16Array,
    timestamp: Float64Array,
  ) {
    this.bytes = bytes
    this.size = bytes.length
    this.view = view
    this.count = count
    this.start = start
    this.valueEnd = valueEnd
    this.info = info
    this.timestamp = timestamp
  }

  keyLength(i: number): number {
    return this.info[i] & keyLengthMask
  }

  isDeletion(i: number): boolean {
    return this.info[i] >= deletionBit
  }

  /** Of a run whose entries stay as they are. */
  setNewest(): void {
    const { info, timestamp, count } = this
    let marks = 0
    let differences = 0
    let newest = 0
    for (let i = 0; i < count; i++) {
      marks |= info[i]
      differences |= info[i] ^ info[0]
      if (timestamp[i] > newest) newest = timestamp[i]
    }
    if ((marks & (sameKeyBit | deletionBit)) !== 0) return
    this.newestOfPlain = newest
    if (differences === 0) this.evenKeys = info[0]
  }

  /** @param stride the length of every key, if they follow each other from offset 0 */
  setWords(words: Uint32Array = new Uint32Array(this.count), stride = 0): void {
    const last = this.count - 1
    this.prefix = commonPrefix(
      this.view,
      this.start[0],
      this.keyLength(0),
      this.view,
      this.start[last],
      this.keyLength(last),
    )
    const { view, start, info, prefix } = this
    const mask = stride - prefix < 4 ? ~(-1 >>> (8 * (stride - prefix))) : -1
    if (stride > 0) for (let i = 0; i <= last; i++) words[i] = view.getInt32(i * stride + prefix) & mask
    else for (let i = 0; i <= last; i++) words[i] = keyWord(view, start[i], info[i] & keyLengthMask, prefix)
    this.words = words
    this.firstWord = words[0] | 0
    this.lastWord = words[last] | 0
    const step = words[Math.min(1, last)] - words[0]
    let even = 1
    while (even <= last && words[even] - words[even - 1] === step) even++
    this.isEvenlySpaced = step > 0 && even > last
  }

  /** The sign of (entry i's user key) − key. */
  compareKey(i: number, key: DataView, keyStart: number, keyLength: number): number {
    const { words, prefix, view, start } = this
    const length = this.info[i] & keyLengthMask
    if (words !== undefined && keyLength >= prefix) {
      // Mostly the word tells, and the entry's bytes, which may be far from any cache, are not asked for.
      const first = compareAt(view, start[0], prefix, key, keyStart, prefix)
      if (first !== 0) return first
      const word = keyWord(key, keyStart, keyLength, prefix)
      if (words[i] !== word) return words[i] < word ? -1 : 1
      if (length <= prefix + 4 && keyLength <= prefix + 4) return length - keyLength
    }
    return compareAt(view, start[i], length, key, keyStart, keyLength)
  }

  /**
   * The entry of a key in a block, when no other version of it is there and the search is short; else -1, and `lowerBound`
   * tells. Words are mostly spread evenly: the first look is where the key would be then.
   */
  single(key: DataView, keyStart: number, keyLength: number): number {
    const { count, view } = this
    let low = this.interpolate(key, keyStart, keyLength)
    if (low < 0) return -1
    // Neighbouring words differ then, so no other entry can have the key.
    if (!this.isEvenlySpaced) {
      const words = this.words!
      // The directory is wanted next. Reading it at the guess lets its cache misses overlap those of the search.
      prefetched[0] = view.getUint8(this.startOf(low)) + this.timestampOf(low) + this.infoOf(low)
      low = this.firstWithWord(key, keyStart, keyLength, low)
      if (low + 1 < count && words[low + 1] === words[low]) {
        if (this.evenKeys !== keyLength) return -1
        for (let high = this.gallopWords(low, count, words[low] + 1) - 1; low < high;) {
          const middle = (low + high) >>> 1
          if (compareAt(view, this.startOf(middle), keyLength, key, keyStart, keyLength) < 0) low = middle + 1
          else high = middle
        }
      }
    }
    if (this.evenKeys !== keyLength && (this.infoOf(low) & keyLengthMask) !== keyLength) return -1
    return compareAt(view, this.startOf(low), keyLength, key, keyStart, keyLength) === 0 ? low : -1
  }

  /**
   * As `single`, for a key that begins with the block's prefix. Numbered rows are found by arithmetic, without a cache miss in the block.
   */
  numbered(key: DataView, keyLength: number): number {
    const offset = keyWord(key, 0, keyLength, this.prefix) - (this.firstWord >>> 0)
    const i = (offset * (this.count - 1)) / ((this.lastWord >>> 0) - (this.firstWord >>> 0))
    return i >= 0 && i < this.count && (i | 0) === i ? i | 0 : -1
  }

  /** Whether `numbered` finds keys of this length: the words are evenly spaced, and hold all bytes after the prefix. */
  isNumbered(keyLength: number): boolean {
    return this.isEvenlySpaced && this.evenKeys === keyLength && keyLength <= this.prefix + 4
  }

  /** Where the key would be if the block's words were spread evenly; -1 if its word is outside them. */
  interpolate(key: DataView, keyStart: number, keyLength: number): number {
    const wanted = keyWord(key, keyStart, keyLength, this.prefix)
    const first = this.firstWord >>> 0
    const last = this.lastWord >>> 0
    if (wanted < first || wanted > last) return -1
    return last === first ? 0 : Math.floor(((wanted - first) / (last - first)) * (this.count - 1) + 0.5)
  }

  /** The first entry whose word is at least the key's, or the last entry. The search starts around entry `near`. */
  firstWithWord(key: DataView, keyStart: number, keyLength: number, near: number): number {
    const words = this.words!
    const wanted = keyWord(key, keyStart, keyLength, this.prefix)
    let low = near >= 8 && words[near - 8] < wanted ? near - 7 : 0
    let high = near + 8 < this.count && words[near + 8] >= wanted ? near + 8 : this.count - 1
    while (low < high) {
      const middle = (low + high) >>> 1
      if (words[middle] < wanted) low = middle + 1
      else high = middle
    }
    return low
  }

  // One entry's columns in a block, read through the view that its bytes are compared by.

  timestampOf(i: number): number {
    return this.directory === 0 ? this.timestamp[i] : this.view.getFloat64(this.directory + 8 * i, true)
  }
  /** In a row block, `startOf(i + 1)` ends the value. */
  startOf(i: number): number {
    return this.directory === 0 ? this.start[i] : this.view.getInt32(this.directory + 8 * this.count + 4 * i, true)
  }
  infoOf(i: number): number {
    return this.directory === 0 ? this.info[i] : this.view.getUint16(this.directory + 12 * this.count + 4 + 2 * i, true)
  }

  /** The first entry at or behind (key, at): of that key with a timestamp ≤ `at`, or of a greater key. */
  lowerBound(key: DataView, keyStart: number, keyLength: number, at: number): number {
    const { view, start, info, timestamp } = this
    let from = this.prefix
    if (from > 0) {
      const side = compareAt(view, start[0], from, key, keyStart, keyLength < from ? keyLength : from)
      if (side !== 0) return side > 0 ? 0 : this.count
      if (keyLength < from) from = keyLength
    }
    let low = 0
    let high = this.count
    const { words } = this
    if (words !== undefined) {
      const wanted = keyWord(key, keyStart, keyLength, this.prefix)
      // First by words alone: to the entries whose word is the wanted one.
      while (low < high) {
        const middle = (low + high) >>> 1
        if (words[middle] < wanted) low = middle + 1
        else high = middle
      }
      if (low === this.count || words[low] !== wanted) return low
      high = this.gallopWords(low, this.count, wanted + 1)
    }
    while (low < high) {
      const middle = (low + high) >>> 1
      const order = compareAt(view, start[middle], info[middle] & keyLengthMask, key, keyStart, keyLength, from)
      if (order < 0 || (order === 0 && timestamp[middle] > at)) low = middle + 1
      else high = middle
    }
    return low
  }

  /**
   * The first entry in [i, end) whose key is ≥ a key, `end` when there is none; the key of entry i is smaller. Gallops: in
   * a merge the next source's key is mostly near, and beyond the block when it is not.
   */
  gallop(i: number, end: number, key: DataView, keyStart: number, keyLength: number): number {
    const { words, prefix } = this
    if (words === undefined) return this.#gallopKeys(i, end, key, keyStart, keyLength, 0)
    // As entry i is smaller, a key that does not begin as all entries do is behind them.
    if (keyLength < prefix || compareAt(this.view, this.start[i], prefix, key, keyStart, prefix) !== 0) return end
    const word = keyWord(key, keyStart, keyLength, prefix)
    const low = this.gallopWords(i, end, word)
    if (low === end || words[low] !== word) return low
    // Of keys with the same word only the bytes tell.
    return this.#gallopKeys(low - 1, this.gallopWords(low, end, word + 1), key, keyStart, keyLength, prefix)
  }

  /** The first entry in (i, end) whose word is ≥ a word, `end` when there is none. */
  gallopWords(i: number, end: number, word: number): number {
    const words = this.words!
    let step = 1
    let low = i
    let high = i + 1
    while (high < end && words[high] < word) {
      low = high
      step <<= 1
      high += step
    }
    if (high > end) high = end
    low++
    while (low < high) {
      const middle = (low + high) >>> 1
      if (words[middle] < word) low = middle + 1
      else high = middle
    }
    return low
  }

  /** @param shared the bytes in which the key is known to agree with all entries */
  #gallopKeys(i: number, end: number, key: DataView, keyStart: number, keyLength: number, shared: number): number {
    const { view, start, info } = this
    let low = i + 1
    let high = end
    // The step doubles until an entry is not smaller. From then on the range halves.
    for (let step = 1; low < high; step *= 2) {
      const at = Math.min(low + step - 1, (low + high) >>> 1)
      if (compareAt(view, start[at], info[at] & keyLengthMask, key, keyStart, keyLength, shared) < 0) low = at + 1
      else high = at
    }
    return low
  }
}

export const noRun = new Run(
  new Uint8Array(0),
  new DataView(new ArrayBuffer(0)),
  0,
  new Int32Array(0),
  new Int32Array(0),
  new Uint16Array(0),
  new Float64Array(0),
)
