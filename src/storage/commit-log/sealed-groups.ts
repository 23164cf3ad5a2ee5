/**
 * Encrypted groups of the commit log.
 *
 *   group header │ key id │ nonce │ encrypted records │ tag
 *
 * The checksum covers the ciphertext, so recovery finds torn tails as in a plaintext log. A group with a valid checksum
 * and an invalid tag was modified. No write touches the bytes of an earlier group.
 */
import { keyRequired, notAuthentic, tagBytes } from '../encryption/cipher.ts'
import { type Keyring, recordOverheadBytes, recordPrefixBytes } from '../encryption/keyring.ts'
import {
  alignGroup,
  decodeGroup,
  groupChecksum,
  groupHeaderBytes,
  sealedGroupMagic,
  segmentHeaderBytes,
  viewOf,
} from './layout.ts'

/**
 * In memory, the records of a sealed group start here: they shift by the length of the tag when they are decrypted. A
 * group therefore has the same length in both forms.
 */
export const sealedRecordsAt = groupHeaderBytes + recordOverheadBytes

export class SegmentCipher {
  readonly #keys: Keyring | undefined
  readonly #identity: Uint8Array
  readonly #segment: number
  readonly #path: string
  readonly #scope: string

  constructor(keys: Keyring | undefined, identity: Uint8Array, segment: number, path: string) {
    this.#keys = keys
    this.#identity = identity
    this.#segment = segment
    this.#path = path
    this.#scope = `log ${Buffer.from(identity).toString('hex')} ${segment}`
  }

  /** Returns the stored form of a group with this header and these records at `offset`. */
  seal(header: Uint8Array, records: Uint8Array, offset: number): Buffer {
    const out = Buffer.allocUnsafe(sealedRecordsAt + records.length)
    out.set(header.subarray(0, groupHeaderBytes))
    out.writeUInt32LE(sealedGroupMagic, 0)
    out.writeUInt32LE(out.length, 8)
    // The offset stands in for the checksum in the associated data.
    out.writeUInt32LE(offset, 4)
    this.#keys!.sealRecord(this.#scope, out.subarray(0, groupHeaderBytes), records, out, groupHeaderBytes)
    out.writeUInt32LE(groupChecksum(this.#identity, this.#segment, offset, out, 0, out.length), 4)
    return out
  }

  /** Decrypts in place the group at `at` of `bytes`, which lies at `offset` of the segment. Returns where its records start. */
  open(bytes: Buffer, at: number, offset: number): number {
    if (bytes.readUInt32LE(at) !== sealedGroupMagic) {
      this.#keys?.checkPlaintext(this.#path, offset)
      return at + groupHeaderBytes
    }
    if (this.#keys === undefined) throw keyRequired(`the commit log segment ${this.#path}`)
    bytes.writeUInt32LE(offset, at + 4)
    const record = bytes.subarray(at + groupHeaderBytes, at + bytes.readUInt32LE(at + 8))
    const records = this.#keys.openRecord(this.#scope, bytes.subarray(at, at + groupHeaderBytes), record)
    if (records === undefined) throw notAuthentic(this.#path, offset)
    record.set(records, recordPrefixBytes + tagBytes)
    return at + sealedRecordsAt
  }

  /**
   * Returns a segment with all groups under the active key and zeros after them. Sealed groups keep their offsets.
   * @param end the end of the last group
   * @param pause lets the event loop run
   */
  async reseal(bytes: Buffer, end: number, pause: () => Promise<void>): Promise<Buffer> {
    const view = viewOf(bytes)
    const parts: Uint8Array[] = [bytes.subarray(0, segmentHeaderBytes)]
    let offset = segmentHeaderBytes
    for (let at = segmentHeaderBytes, count = 1; at < end; count++) {
      const group = decodeGroup(bytes, view, at, this.#segment, this.#identity)
      if (group === undefined) throw notAuthentic(this.#path, at, 'commit log corrupted: invalid group')
      const records = bytes.subarray(this.open(bytes, at, at), at + group.length)
      const sealed = this.seal(bytes.subarray(at), records, offset)
      parts.push(sealed, padding.subarray(0, alignGroup(sealed.length) - sealed.length))
      offset += alignGroup(sealed.length)
      at = alignGroup(at + group.length)
      if (count % 256 === 0 || group.length > 1 << 16) await pause()
    }
    return Buffer.concat(parts, Math.max(bytes.length, offset))
  }
}

const padding = new Uint8Array(16)
