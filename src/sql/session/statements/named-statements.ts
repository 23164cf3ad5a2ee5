/** A session's prepared statements by name, charged to its memory account. The unnamed one has the empty name. */
import { knobs, type Reservations } from '../../../base/index.ts'
import type { Prepared } from '../../session-api.ts'
import { DeferredStatement } from './deferred-statement.ts'
import { PreparedStatement, StatementHandle } from './prepared-statement.ts'

export class NamedStatements extends Map<string, Prepared> {
  /** Rises when a named one is added or removed. */
  revision = 0
  readonly #memory: Reservations

  constructor(memory: Reservations) {
    super()
    this.#memory = memory
  }

  /** Throws out_of_memory, except for a statement that another thread or node has admitted. */
  override set(name: string, statement: Prepared): this {
    const bytes = bytesOf(name, statement) - bytesOf(name, this.get(name))
    if (statement instanceof DeferredStatement) this.#memory.charge(bytes)
    else if (bytes > 0) this.#memory.reserve(bytes)
    else if (bytes < 0) this.#memory.release(-bytes)
    if (name !== '') this.revision++
    return super.set(name, statement)
  }

  override delete(name: string): boolean {
    const bytes = bytesOf(name, this.get(name))
    if (bytes > 0) this.#memory.release(bytes)
    if (name !== '' && this.has(name)) this.revision++
    return super.delete(name)
  }

  override clear(): void {
    for (const name of this.keys()) this.delete(name)
  }

  /** Keeps only the text of an uncached unnamed query. Few clients bind it again after it has run. */
  trimUnnamed(): void {
    const statement = this.get('')
    if (statement instanceof PreparedStatement && (statement.query ?? statement.lists) !== undefined)
      this.set('', new StatementHandle(statement, statement.preparedMicros))
  }
}

/** An estimate that never changes. A handle shares a short text with the plan cache. */
function bytesOf(name: string, statement: Prepared | undefined): number {
  const length = statement?.text.length ?? 0
  if (statement === undefined || (name === '' && length < knobs.largeMessageBytes)) return 0
  if (statement instanceof DeferredStatement) return 300 + 2 * JSON.stringify(statement.image).length
  if (statement instanceof StatementHandle) return name === '' ? length : 150 + (length >> 3)
  return name === '' ? 2 * length : 2_000 + 20 * length
}
