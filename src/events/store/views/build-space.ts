/**
 * One build of a view where it is kept: a version's states, snapshots, events and newest changes. It can be read without
 * the view's code, so that an old version answers while its successor is being built.
 *
 * Not here: how builds come about (builder.ts), the keys (space-keys.ts).
 */

import { joinBytes, successor } from '../../../base/index.ts'
import type { Change, EntryVisitor, OrderedMap } from '../ordered-map.ts'
import type { EventParts } from './item.ts'
import * as keys from './space-keys.ts'
import type { KeyRecord, LastChange, Progress, Snapshot } from './view-record.ts'
import { decodeKeyRecord, decodeLastChange, decodeSnapshot, decodeText, encodeText } from './view-record.ts'

/** That an event was folded in: into which key, and itself when the view can retract it. */
export interface Applied {
  readonly key: string
  readonly event: EventParts | undefined
}

const page = 256
/** Limit: the records that one read takes, apart from its last. */
const pageBytes = 1 << 20

export class BuildSpace {
  readonly map: OrderedMap
  readonly build: number

  constructor(map: OrderedMap, build: number) {
    this.map = map
    this.build = build
  }

  async progress(): Promise<Progress | undefined> {
    const [found] = await this.map.get([keys.progressKey(this.build)])
    return found && decodeText<Progress>(found)
  }

  /** It may end early at `maxBytes`, as may the other reads that take it. */
  async records(names: readonly string[], maxBytes?: number): Promise<(KeyRecord | undefined)[]> {
    return (await this.#encodedRecords(names, maxBytes)).map((bytes) => bytes && decodeKeyRecord(bytes))
  }

  async answers(names: readonly string[], maxBytes: number): Promise<unknown[]> {
    return (await this.#encodedRecords(names, maxBytes)).map((bytes) => bytes && decodeLastChange(bytes).answer)
  }

  #encodedRecords(names: readonly string[], maxBytes: number | undefined): Promise<(Uint8Array | undefined)[]> {
    return this.map.get(
      names.map((name) => keys.stateKey(this.build, name)),
      maxBytes,
    )
  }

  /** Keys that have an answer, ascending by their UTF-8, from `from` on, or behind `behind`. */
  async entries(options: {
    from?: string
    behind?: string
    limit: number
    maxBytes?: number | undefined
  }): Promise<{ key: string; value: unknown }[]> {
    const out: { key: string; value: unknown }[] = []
    const { to } = keys.kindRange(this.build, 's')
    let from = keys.stateKey(this.build, options.from ?? '')
    if (options.behind !== undefined) from = successor(keys.stateKey(this.build, options.behind))
    for (let left = options.maxBytes ?? Number.POSITIVE_INFINITY; out.length < options.limit && left > 0;) {
      const found = await this.map.scan({ from, to, limit: page, maxBytes: pageBytes })
      let bytes = 0
      for (const { key, value } of found) {
        bytes += key.length + value.length
        const { answer } = decodeLastChange(value)
        if (answer === undefined || out.length === options.limit) continue
        out.push({ key: keys.keyOfState(key), value: answer })
        left -= value.length
      }
      if (found.length < page && bytes < pageBytes) break
      from = successor(found[found.length - 1].key)
    }
    return out
  }

  /** Visits the encoded records of the keys after `behind`. Each entry's key has a state's key after its head. */
  async visitRecords(
    behind: string | undefined,
    limit: number,
    maxBytes: number,
    visitor: EntryVisitor,
  ): Promise<void> {
    const { to } = keys.kindRange(this.build, 's')
    const start = keys.stateKey(this.build, behind ?? '')
    const options = { from: behind === undefined ? start : successor(start), to, limit, maxBytes }
    if (this.map.visit) return this.map.visit(options, visitor)
    for (const { key, value } of await this.map.scan(options))
      visitor(joinBytes(key, value), 0, key.length, key.length, key.length + value.length)
  }

  /** Keys changed after a change's number, oldest change first, with what they are now. */
  async changed(
    after: number,
    limit: number,
    maxBytes?: number,
  ): Promise<{ found: { sequence: number; key: string; change: LastChange }[]; isTruncated: boolean }> {
    const { to } = keys.kindRange(this.build, 'f')
    const feed = await this.map.scan({ from: keys.feedKey(this.build, after + 1), to, limit })
    const names = feed.map((e) => decodeText<string>(e.value))
    const records = await this.#encodedRecords(names, maxBytes)
    const found = records.map((bytes, i) => ({
      sequence: keys.sequenceOfFeed(feed[i].key),
      key: names[i],
      change: decodeLastChange(bytes!),
    }))
    return { found, isTruncated: found.length < feed.length }
  }

  /** Snapshots of a key behind a mark, up to the end, at most `limit`. */
  async snapshotsBehind(key: string, mark: keys.Mark, limit: number): Promise<Snapshot[]> {
    const from = keys.keyedMark(this.build, 'n', key, mark)
    const to = keys.keyedMark(this.build, 'n', key, keys.lastMark)
    const found = await this.map.scan({ from: mark === keys.firstMark ? from : successor(from), to, limit })
    return found.map((e) => decodeSnapshot(e.value))
  }

  /** Snapshots of a key from `from` (inclusive) to `to` (exclusive) backwards, at most `limit`. */
  async snapshots(key: string, from: keys.Mark, to: keys.Mark, limit: number): Promise<Snapshot[]> {
    const found = await this.map.scan({
      from: keys.keyedMark(this.build, 'n', key, from),
      to: keys.keyedMark(this.build, 'n', key, to),
      reverse: true,
      limit,
    })
    return found.map((e) => decodeSnapshot(e.value))
  }

  /** Marks of a key's events behind `after`, up to the end, at most `limit`. */
  async marks(key: string, after: keys.Mark, limit: number): Promise<keys.Mark[]> {
    const from = keys.keyedMark(this.build, 'k', key, after)
    const found = await this.map.scan({
      from: after === keys.firstMark ? from : successor(from),
      to: keys.keyedMark(this.build, 'k', key, keys.lastMark),
      limit,
    })
    return found.map((e) => keys.markAtEnd(e.key))
  }

  async applied(marks: readonly keys.Mark[]): Promise<(Applied | undefined)[]> {
    const found = await this.map.get(marks.map((m) => keys.eventKey(this.build, m)))
    return found.map((bytes) => bytes && decodeApplied(bytes))
  }

  /** Whether there is a list of the events that were folded in: views of one state whose events have an order have none. */
  async listsEvents(): Promise<boolean> {
    return (await this.map.scan({ ...keys.kindRange(this.build, 'e'), limit: 1 })).length > 0
  }

  /** Whether an event is in that list, whatever its stream. */
  async hasEvent(event: string): Promise<boolean> {
    const from = keys.eventKey(this.build, keys.markOf(event, 0))
    const to = keys.eventKey(this.build, keys.markBehind(event))
    return (await this.map.scan({ from, to, limit: 1 })).length > 0
  }

  putApplied(out: Change[], mark: keys.Mark, applied: Applied, keyed: boolean): void {
    out.push({ key: keys.eventKey(this.build, mark), value: encodeApplied(applied) })
    if (keyed) out.push({ key: keys.keyedMark(this.build, 'k', applied.key, mark), value: new Uint8Array(0) })
  }
  removeApplied(out: Change[], mark: keys.Mark, key: string, keyed: boolean): void {
    out.push({ key: keys.eventKey(this.build, mark), value: undefined })
    if (keyed) out.push({ key: keys.keyedMark(this.build, 'k', key, mark), value: undefined })
  }
}

const newline = 10

/** A line of JSON, behind it the bytes of the event when it is kept. */
function encodeApplied({ key, event }: Applied): Uint8Array {
  if (event === undefined) return encodeText({ key })
  const { value, ...parts } = event
  const head = encodeText({ key, event: parts })
  const out = new Uint8Array(head.length + 1 + value.length)
  out.set(head)
  out[head.length] = newline
  out.set(value, head.length + 1)
  return out
}

function decodeApplied(bytes: Uint8Array): Applied {
  const end = bytes.indexOf(newline)
  if (end < 0) return decodeText(bytes)
  const { key, event } = decodeText<{ key: string; event: Omit<EventParts, 'value'> }>(bytes.subarray(0, end))
  return { key, event: { ...event, value: bytes.slice(end + 1) } }
}
