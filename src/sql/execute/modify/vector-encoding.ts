/**
 * Encodes row tuples and keys from the vectors of a batch. Numbers are not boxed, and stored bytes are copied without being
 * decoded. The results are those of `RowLayout.write` and `KeyCodec.write`, which encode the values that have neither form.
 */
import {
  type ByteWriter,
  columnWidths,
  copyWords,
  isShortNumeric,
  maxShortNumericBytes,
  type RowLayout,
  type Words,
  writeFixed,
  writeShortNumeric,
} from '../../../encoding/index.ts'
import { DateType, TimestampType } from '../../types/datetime/datetime-types.ts'
import { Int8Type, SmallIntegerType } from '../../types/number/integers.ts'
import { numericOid } from '../../types/oids.ts'
import { UuidType } from '../../types/string/bytea.ts'
import { TextType } from '../../types/string/text.ts'
import type { Type } from '../../types/type.ts'
import { type KeyCodec, present, type TableAccess } from '../tables.ts'
import { ascending } from '../vector/arena.ts'
import type { StoredBytes, Vector } from '../vector/vector.ts'

/** A column of a batch, with the one representation that its encoder takes. With neither, it takes boxed values. */
interface Cells {
  /** The vector itself, or its dictionary. `places` has each row's position in it. */
  readonly source: Vector
  readonly places: Int32Array
  readonly numbers: Float64Array | undefined
  readonly bytes: StoredBytes | undefined
  /** Set only with `numbers` or `bytes`. */
  readonly nulls: Uint8Array | undefined
  /** 0 for a variable width. */
  readonly width: number
}

function cellsOf(vector: Vector, type: Type, takesNumbers: boolean, takesBytes: (stored: Type) => boolean): Cells {
  const source = vector.hasNumbers ? vector : (vector.entries ?? vector)
  const numbers = takesNumbers && source.hasNumbers ? source.numbers : undefined
  const bytes = source.bytes !== undefined && takesBytes(source.bytes.type) ? source.bytes : undefined
  const nulls = (numbers ?? bytes) === undefined ? undefined : source.nulls
  const places = source === vector ? ascending : vector.codes
  return { source, places, numbers, bytes, nulls, width: columnWidths[type.storage] }
}

/** @param flip is XORed into the first 32 bits */
function writeInteger(view: DataView, at: number, width: number, value: number, flip: number): void {
  if (width === 2) view.setInt16(at, value ^ (flip >>> 16))
  else view.setInt32(at, (width === 4 ? value : Math.floor(value / 2 ** 32)) ^ flip)
  if (width === 8) view.setInt32(at + 4, value | 0)
}

/** How a tuple gets a column's values that are not NULL. */
type Form = 'bytes' | 'integer' | 'double' | 'numeric' | 'boxed'

export class TupleVectors {
  readonly #layout: RowLayout
  /** By position in the layout. */
  readonly #types: readonly Type[]
  readonly #columns: readonly Cells[]
  readonly #forms: readonly Form[]

  /** @param columnOf returns the vector of an attribute number */
  constructor({ current, descriptor, types }: TableAccess, columnOf: (column: number) => Vector) {
    const numbers = descriptor.layouts[current.id]
    this.#layout = current
    this.#types = numbers.map((n) => types[n - 1])
    this.#columns = this.#types.map((type, i) => {
      const isFixed = type.storage !== 'bytes'
      const isOwn = ({ oid }: Type): boolean => !isFixed && oid === type.oid
      return cellsOf(columnOf(numbers[i]), type, isFixed || type.oid === numericOid, isOwn)
    })
    this.#forms = this.#columns.map(({ bytes, numbers }, i) => {
      const kind = current.kinds[i]
      if (bytes !== undefined) return 'bytes'
      if (numbers === undefined || kind === 'bool' || kind === 'f32') return 'boxed'
      return kind === 'bytes' ? 'numeric' : kind === 'f64' ? 'double' : 'integer'
    })
  }

  /** Writes a row's tuple, in row format 2, into an empty writer. */
  write(row: number, out: ByteWriter): void {
    const { id, offsets, endsStart, variableStart } = this.#layout
    const columns = this.#columns
    const forms = this.#forms
    out.reserve(variableStart + 4)
    let { slab } = out
    for (let at = 2; at < endsStart; at += 4) slab.view.setInt32(at, 0)
    slab.view.setUint16(0, id)
    let end = variableStart
    for (let i = 0; i < columns.length; i++) {
      const { source, places, numbers, bytes, nulls, width } = columns[i]
      const at = places[row]
      const form = forms[i]
      let isNull = false
      if (nulls !== undefined && nulls[at] !== 0) isNull = true
      else if (form === 'bytes') {
        const length = bytes!.ends[at] - bytes!.starts[at]
        if (end + length > slab.bytes.length) slab = grown(out, end, length)
        copyWords(bytes!.slabs[at], bytes!.starts[at], bytes!.ends[at], slab, end)
        end += length
      } else if (form === 'integer' && Number.isFinite(numbers![at]))
        writeInteger(slab.view, offsets[i], width, numbers![at], 0)
      else if (form === 'double') slab.view.setFloat64(offsets[i], numbers![at])
      else if (form === 'numeric' && isShortNumeric(numbers![at], source.scale)) {
        if (end + maxShortNumericBytes > slab.bytes.length) slab = grown(out, end, maxShortNumericBytes)
        end = writeShortNumeric(slab.view, end, numbers![at], source.scale)
      } else {
        out.length = end
        isNull = this.#writeBoxed(i, at, out)
        end = out.length
        slab = out.slab
      }
      if (isNull) slab.bytes[2 + (i >> 3)] |= 1 << (i & 7)
      if (width === 0) slab.view.setInt32(endsStart + 4 * offsets[i], end - variableStart)
    }
    out.length = end
  }

  /** Returns whether the value is NULL. */
  #writeBoxed(position: number, at: number, out: ByteWriter): boolean {
    const value = this.#columns[position].source.valueAt(at) ?? null
    const type = this.#types[position]
    if (value === null) return true
    if (type.storage === 'bytes') type.store(value, out)
    else writeFixed(out.buffer, this.#layout.offsets[position], type.storage, value)
    return false
  }
}

/** Returns the writer's memory, with space for `more` bytes after the first `used`. */
function grown(out: ByteWriter, used: number, more: number): Words {
  out.length = used
  out.reserve(more)
  return out.slab
}

/** Whether a key is the value's stored bytes, and for text a final zero. A collation or a subtype has keys of its own. */
function keyIsBytes({ encode, encodeKey }: Type): boolean {
  return [TextType.prototype, UuidType.prototype].some((type) => encode === type.encode && encodeKey === type.encodeKey)
}

/** Whether a key is a big-endian integer with its sign bit flipped. */
function keyIsInteger({ encodeKey }: Type): boolean {
  return [SmallIntegerType, Int8Type, DateType, TimestampType].some((type) => encodeKey === type.prototype.encodeKey)
}

export class KeyVectors {
  readonly #codec: KeyCodec
  readonly #columns: readonly Cells[]

  /** @param vectors one for each column of the key */
  constructor(codec: KeyCodec, vectors: readonly Vector[]) {
    this.#codec = codec
    this.#columns = codec.columns.map(({ type }, i) => {
      const isCopied = (stored: Type): boolean => keyIsBytes(stored) && stored.encodeKey === type.encodeKey
      return cellsOf(vectors[i], type, keyIsInteger(type), isCopied)
    })
  }

  /** Replaces the writer's contents with the storage id and a row's key columns. Returns whether one is NULL. */
  write(row: number, out: ByteWriter): boolean {
    const codec = this.#codec
    const columns = this.#columns
    let hasNull = false
    codec.start(out)
    for (let i = 0; i < columns.length; i++) {
      const { source, places, numbers, bytes, nulls, width } = columns[i]
      const at = places[row]
      const isBoxed = numbers === undefined ? bytes === undefined : !Number.isFinite(numbers[at])
      if (isBoxed || (nulls !== undefined && nulls[at] !== 0)) {
        if (codec.write(i, source.valueAt(at), out)) hasNull = true
        continue
      }
      const { type, descending } = codec.columns[i]
      const length = bytes === undefined ? width : bytes.ends[at] - bytes.starts[at]
      out.reserve(length + 2)
      const { slab } = out
      const start = out.length + 1
      slab.bytes[out.length] = present
      out.length = start + length
      if (bytes === undefined) writeInteger(slab.view, start, width, numbers![at], 1 << 31)
      else {
        copyWords(bytes.slabs[at], bytes.starts[at], bytes.ends[at], slab, start)
        if (type.encodeKey === TextType.prototype.encodeKey) slab.bytes[out.length++] = 0
      }
      if (descending) for (let k = start; k < out.length; k++) slab.bytes[k] ^= 0xff
    }
    return hasNull
  }
}
