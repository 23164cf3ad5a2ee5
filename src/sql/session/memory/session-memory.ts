/** A session's memory account: its statements, cursors, prepared statements and network buffers. It also enforces the role's ceiling. */
import { DbError, knobs, type MemoryAccount } from '../../../base/index.ts'
import type { WriteCeiling } from '../../../transaction/index.ts'
import type { StatementMemory } from '../../execute/session.ts'
import type { CommandContext } from '../contexts.ts'
import { type MemoryHolder, mebibytes, type NodeMemory, type RoleMemory } from './node-memory.ts'

export class SessionMemory implements StatementMemory, MemoryHolder, WriteCeiling {
  readonly account: MemoryAccount
  readonly statements = new Set<{ release(): void }>()
  readonly #session: CommandContext
  readonly #node: NodeMemory
  readonly #role: RoleMemory
  readonly #writes: MemoryAccount
  #settings: Map<string, number> | undefined

  constructor(session: CommandContext) {
    this.#session = session
    this.#node = session.database.memory
    this.#role = this.#node.role(session.processId === 0 ? 0 : session.authenticated)
    this.account = this.#role.sessions.child()
    this.#writes = this.#role.writes.child()
    session.owner.ceiling = this
  }

  get state(): MemoryHolder['state'] {
    const { cancelled, task, running } = this.#session
    if (this.statements.size === 0 || (running === undefined && task.usedMicros === 0)) return 'idle'
    return cancelled === undefined ? 'running' : 'failing'
  }

  get used(): number {
    return this.account.used
  }

  get scarceBytes(): number {
    const { used } = this.account
    return used > this.#node.sessions.limit / 128 && this.#node.isScarce ? used : 0
  }

  fail(error: DbError): void {
    this.#session.cancel(error)
  }

  reserve(bytes: number): void {
    this.#require(bytes)
    this.charge(bytes)
    this.#noteGrowth(bytes)
  }

  /** The scheduler would never forget a closed session. */
  #noteGrowth(bytes: number): void {
    if (bytes > knobs.memoryQuantumBytes && !this.#session.closed) this.#session.task.markLarge()
  }

  get spillBytes(): number {
    return this.#session.cachedSettings.roleMemory / 8
  }

  holdWrites(bytes: number): void {
    const grows = bytes > this.#writes.used
    this.#writes.resize(bytes)
    if (grows) this.#noteGrowth(bytes)
    if (bytes > 0) this.#node.guard?.check()
    if (grows) this.#requireOfRole(0)
    else this.#publishRole()
  }

  requireForRead(bytes: number): void {
    if (this.#node.guard !== undefined) this.#node.require(this, bytes)
  }

  #require(bytes: number): void {
    this.#requireOfRole(bytes)
    this.#node.require(this, bytes)
  }

  #requireOfRole(bytes: number): void {
    const { roleMemory } = this.#session.cachedSettings
    if (this.#node.usedBy(this.#role) + bytes > roleMemory)
      throw new DbError('out_of_memory', `role "${this.#session.options.user}" exceeds its memory limit`, {
        detail: `Its sessions on this node may hold ${mebibytes(roleMemory)} together (lattice.role_memory).`,
        hint: 'Run fewer large statements at once, or write fewer rows in one transaction. A superuser can raise the limit with ALTER ROLE.',
      })
  }

  requireForCall(bytes: number): void {
    const { cachedSettings, database } = this.#session
    const limit = Math.min(cachedSettings.statementMemory, database.io.tasks.heapBytes / 2)
    if (bytes > limit)
      throw new DbError('out_of_memory', "function call exceeds the statement's memory limit", {
        detail: `Limit: ${limit} bytes (lattice.statement_memory, or half of the node's heap).`,
        hint: 'Use shorter arguments, or raise lattice.statement_memory.',
      })
    this.#require(bytes)
  }

  charge(bytes: number): void {
    this.account.charge(bytes)
    if (this.account.used > 0 && !this.#session.closed) this.#node.holders.add(this)
    else this.#node.holders.delete(this)
    this.#node.changed()
    this.#publishRole()
  }

  #publishRole(): void {
    if (this.#role.counters !== undefined) this.#node.usedBy(this.#role)
  }

  release(bytes: number): void {
    this.charge(-bytes)
  }

  /** Charges a long value of a setting. */
  noteSetting(name: string, value: string): void {
    const bytes = value.length > knobs.memoryQuantumBytes ? value.length : 0
    const before = this.#settings?.get(name) ?? 0
    if (bytes === before) return
    this.#settings = (this.#settings ?? new Map<string, number>()).set(name, bytes)
    this.charge(bytes - before)
  }

  endTransaction(): void {
    if (this.statements.size > 0) for (const statement of this.statements) statement.release()
  }

  close(): void {
    this.account.close()
    this.#writes.close()
    this.#session.task.scheduler.memory.forget(this.#session.task)
    this.charge(0)
  }
}
