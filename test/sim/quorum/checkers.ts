/** Checks a history against last-write-wins registers, counters and atomic commits. It knows nothing of the implementation. */

import type { Violation } from '../history.ts'
import type { Call, History, Key, Read, Row, Write } from './history.ts'
import type { Plan } from './plan.ts'

/** Timestamps decide between writes, so two writes are ordered only if they are further apart than any two clocks. */
const clockOffsetMicros = 500_000

export function violation(kind: string, message: string): Violation {
  return { kind, message, operations: [] }
}

function show({ id, text, level, node, startMicros, endMicros, status }: Call): string {
  return `#${id} "${text}" at ${level} on node ${node}, ${startMicros / 1000} to ${endMicros / 1000} ms, ${status}`
}

function precedes(a: Write, b: Write): boolean {
  return a.call.endMicros + clockOffsetMicros < b.call.startMicros
}

function maySee(read: Call, write: Call): boolean {
  return write.status !== 'failed' && write.startMicros <= read.endMicros
}

export class Checker {
  readonly #history: History
  readonly #counts: readonly number[]

  constructor(history: History, { replicas, replicaChanges }: Plan) {
    this.#history = history
    this.#counts = [replicas, ...replicaChanges]
  }

  /** Whether the levels overlap at each replica count that the tables have had. */
  #overlap(read: Call, write: Call): boolean {
    const responses = ({ level }: Call, count: number): number =>
      level === 'all' ? count : level === 'one' ? 1 : level === 'two' ? 2 : (count >> 1) + 1
    return this.#counts.every((count) => responses(read, count) + responses(write, count) > count)
  }

  #mustSee(read: Call, write: Call): boolean {
    const { lossMicros, convergedMicros } = this.#history
    if (write.status !== 'ok' || write.endMicros >= read.startMicros) return false
    if (write.level === 'one' && write.startMicros <= lossMicros) return false
    return read.startMicros >= convergedMicros || this.#overlap(read, write)
  }

  rows(): Violation[] {
    return this.#history.reads.flatMap((read) => {
      const { keys, rows, limit, filter } = read
      const positions = rows.map((row) => keys.findIndex(({ p, c }) => p === row.p && c === row.c))
      const malformed =
        positions.includes(-1) ||
        new Set(positions).size < rows.length ||
        (filter !== undefined && !rows.every(filter)) ||
        (limit !== undefined && (rows.length > limit || positions.some((at, i) => at < positions[i - 1])))
      if (malformed) return [violation('wrong-result', `${show(read.call)} returned ${JSON.stringify(rows)}`)]
      const covered = rows.length === limit ? keys.slice(0, positions.at(-1)! + 1) : keys
      return covered.flatMap((key, i) => this.#row(read, key, rows[positions.indexOf(i)]) ?? [])
    })
  }

  /** The result must be one of the states that the writes can have left. */
  #row({ call, filter }: Read, { p, c }: Key, row: Row | undefined): Violation | undefined {
    const writes = this.#history.writes.filter((w) => w.p === p && w.low <= c && c <= w.high && maySee(call, w.call))
    const required = writes.filter((write) => this.#mustSee(call, write.call))
    const replacing = required.filter(({ kind }) => kind !== 'update')
    const bases = writes.filter((w) => w.kind !== 'update' && !replacing.some((later) => precedes(w, later)))
    const states = (base: Write): Row[] => {
      const later = required.filter((w) => w.kind === 'update' && precedes(base, w))
      return [base, ...writes.filter((w) => w.kind === 'update' && !precedes(w, base))]
        .filter((w) => !later.some((update) => precedes(w, update)))
        .map((w) => ({ p, c, a: base.call.id, b: w.call.id }))
    }
    const possible = bases.filter(({ kind }) => kind === 'insert').flatMap(states)
    const mayBeAbsent =
      replacing.length === 0 ||
      bases.some(({ kind }) => kind === 'delete') ||
      (filter !== undefined && !possible.every(filter))
    if (row === undefined ? mayBeAbsent : possible.some(({ a, b }) => a === row.a && b === row.b)) return undefined
    const source = (id: number) => writes.find((write) => write.call.id === id)
    let kind = 'lost-write'
    if (row !== undefined) {
      const base = source(row.a)
      if (base === undefined || source(row.b) === undefined) kind = 'phantom-write'
      else kind = replacing.some((w) => w.kind === 'delete' && precedes(base, w)) ? 'resurrection' : 'stale-read'
    }
    const recent = writes.slice(-6).map((write) => `\n  ${show(write.call)}`)
    return violation(kind, `row (${p}, ${c}) is ${JSON.stringify(row) ?? 'absent'} in ${show(call)}${recent.join('')}`)
  }

  counters(): Violation[] {
    const { increments, counterReads } = this.#history
    return counterReads.flatMap(({ call, counter, n }) => {
      const sum = (counts: (write: Call) => boolean) =>
        increments.reduce((total, i) => total + (i.counter === counter && counts(i.call) ? i.n! : 0), 0)
      const [least, most] = [sum((write) => this.#mustSee(call, write)), sum((write) => maySee(call, write))]
      if (n !== undefined && least <= n && n <= most) return []
      return [violation('wrong-counter', `counter ${counter} is ${n}, not ${least} to ${most}, in ${show(call)}`)]
    })
  }

  /** Takes the final ids of both tables, and the final value of the transactions' counter. */
  mixed(ledger: readonly number[], receipts: readonly number[], count: number): Violation[] {
    const violations = this.#history.mixed.flatMap((call) => {
      const [committed, delivered] = [ledger.includes(call.id), receipts.includes(call.id)]
      if (committed === delivered && call.status !== (committed ? 'failed' : 'ok')) return []
      return [violation('not-atomic', `consensus row ${committed}, quorum row ${delivered} after ${show(call)}`)]
    })
    if (count !== ledger.length)
      violations.push(violation('wrong-counter', `${ledger.length} mixed transactions counted to ${count}`))
    return violations
  }
}
