/**
 * Drives a scenario program and checks its transfers. The program loads 107 accounts, reports on single features, and
 * then runs transfers on eight workers until its standard input closes. Transfer n moves 1 from account n % 100 to
 * account 100 + n % 7 and adds n to the ledger, which has no unique constraint. Its output:
 *
 *   level L, default L             the consistency level of a call that asks for `one`, and of the next call
 *   prepared N                     how often a statement finds itself in pg_prepared_statements
 *   swallowed error                a transaction failed although its body ignored an error
 *   ready
 *   committed N, unknown N, failed N …
 *   nodes ADDRESS,BREAKER,REQUESTS …
 */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { open } from 'latticedb'
import { holdsWithin } from '../wait.ts'

export async function createBank(url: string, database: string): Promise<void> {
  await using admin = await open(url)
  await admin.query(`create database ${database}`)
  await using db = await open(url, { database })
  await db.script('create table account (id int primary key, balance int, "Note" text); create table ledger (n int)')
}

export class Scenario {
  readonly name: string
  readonly outcomes = new Map<number, string>()
  readonly facts: string[] = []
  nodes = new Map<string, { breaker: string; requests: number }>()
  /** Addresses whose breaker has been open. */
  readonly opened = new Set<string>()
  readonly #child: ChildProcess
  readonly #closed: Promise<unknown[]>
  #errors = ''

  constructor(name: string, [command, ...args]: readonly string[]) {
    this.name = name
    this.#child = spawn(command, args)
    this.#closed = once(this.#child, 'close')
    this.#child.stderr!.on('data', (chunk) => (this.#errors += chunk))
    createInterface(this.#child.stdout!).on('line', (line) => this.#read(line))
  }

  #read(line: string): void {
    const [kind, ...rest] = line.split(' ')
    if (kind === 'committed' || kind === 'unknown') this.outcomes.set(Number(rest[0]), kind)
    else if (kind !== 'nodes') this.facts.push(line)
    else {
      const nodes = rest.map((node) => node.split(','))
      this.nodes = new Map(nodes.map(([address, breaker, n]) => [address, { breaker, requests: Number(n) }]))
      for (const [address, breaker] of nodes) if (breaker !== 'closed') this.opened.add(address)
    }
  }

  count(outcome: string): number {
    return [...this.outcomes.values()].filter((found) => found === outcome).length
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    await holdsWithin(90_000, () => holds() || this.#child.exitCode !== null)
    const nodes = JSON.stringify([...this.nodes])
    assert.ok(holds(), `${this.name}: expected ${what}\n${nodes}\n${this.facts.join('\n')}\n${this.#errors}`)
  }

  async stop(): Promise<void> {
    this.#child.stdin!.end()
    assert.equal((await this.#closed)[0], 0, `${this.name}: ${this.#errors}`)
  }

  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL')
  }

  /** A committed transfer is in the ledger once, an unknown one at most once, and the balances match the ledger. */
  async check(url: string, database: string): Promise<void> {
    assert.deepEqual(this.facts, ['level one', 'default quorum', 'prepared 1', 'swallowed error', 'ready'])
    await using db = await open(url, { database })
    const ledger = new Map((await db.sql`select n, count(*) from ledger group by n`).map((row) => [row.n, row.count]))
    checkTransfers(this.outcomes, ledger)
    const note = (id: number) => (id > 0 ? 'a\t"b",\\N\n\'é' : null)
    const accounts = Array.from({ length: 107 }, (_, id) => ({ id, balance: 0, Note: note(id) }))
    for (const n of ledger.keys()) {
      accounts[n % 100].balance--
      accounts[100 + (n % 7)].balance++
    }
    assert.deepEqual(await db.sql`select * from account order by id`, accounts)
  }
}

export function checkTransfers(outcomes: ReadonlyMap<number, string>, ledger: ReadonlyMap<number, number>): void {
  for (const [n, count] of ledger) {
    assert.equal(count, 1, `transfer ${n} was doubled`)
    assert.ok(outcomes.has(n), `transfer ${n} committed, but was reported as failed`)
  }
  for (const [n, outcome] of outcomes) assert.ok(outcome === 'unknown' || ledger.has(n), `transfer ${n} was lost`)
}
