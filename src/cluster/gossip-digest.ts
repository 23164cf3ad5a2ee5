/** Anti-entropy by bucket checksums: two nodes exchange only the records in buckets whose sums differ. */
import { crc32 } from 'node:zlib'
import type { InfoEntry } from './info.ts'
import type { Member } from './member.ts'

export const digestBuckets = 64

export function memberBucket({ nodeId }: Member): number {
  return nodeId % digestBuckets
}

export function entryBucket({ key }: InfoEntry): number {
  return crc32(key) % digestBuckets
}

export class GossipDigest {
  readonly sums: number[] = new Array(digestBuckets).fill(0)

  /** Adds a record, or removes one that was added. */
  toggleMember(member: Member): void {
    const { nodeId, incarnation, version, state } = member
    // Departure is final, so nodes may keep different versions of it.
    this.#toggle(memberBucket(member), state === 'left' ? `${nodeId}` : `${nodeId} ${incarnation} ${version} ${state}`)
  }

  toggleEntry(entry: InfoEntry): void {
    this.#toggle(entryBucket(entry), `${entry.key} ${entry.version} ${entry.node}`)
  }

  differing(sums: readonly number[]): number[] {
    return [...this.sums.keys()].filter((bucket) => this.sums[bucket] !== sums[bucket])
  }

  #toggle(bucket: number, text: string): void {
    // CRC is linear, so without the multiplication two similar changes could cancel out.
    this.sums[bucket] = (this.sums[bucket] ^ Math.imul(crc32(text), 0x9e3779b1)) >>> 0
  }
}
