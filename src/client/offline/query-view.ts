/** The state that a page shows for one query: its stored rows, with the mutations that they lack replayed over them. */
import type { LiveState } from '../web/page-messages.ts'
import { decode } from '../web/protocol.ts'
import type { QueuedMutation } from './device-state.ts'

export interface OfflineState<Row> extends LiveState<Row> {
  /** When the server last confirmed the rows, in milliseconds since 1970. Undefined while they are live, or if it never has. */
  readonly syncedAt?: number
}

/** An edit of one row of one query. It is stored with its mutation, so it needs no function to survive a restart. */
export interface RowPatch {
  /** A `queryKey`. */
  readonly query: string
  readonly type: 'insert' | 'update' | 'delete'
  /** The column that identifies a row. */
  readonly key: string
  /** The key, and the new values. */
  readonly values: Readonly<Record<string, unknown>>
}

export type Edit = (rows: readonly unknown[], args: unknown, queryArgs: unknown) => readonly unknown[]
/** By mutation, then by query. */
export type Edits = Readonly<Record<string, Readonly<Record<string, Edit | undefined>> | undefined>>

export type Replayed = Pick<QueuedMutation, 'id' | 'name' | 'args' | 'patch'>

/** Reports an exception of the application's code as unhandled, without disturbing the client. */
export const guarded = (call: () => void): void => void (async () => call())()

export const own = <T>(record: Readonly<Record<string, T>> | undefined, name: string): T | undefined =>
  record !== undefined && Object.hasOwn(record, name) ? record[name] : undefined

function patched(rows: readonly unknown[], { type, key, values }: RowPatch): readonly unknown[] {
  const index = rows.findIndex((row) => (row as RowPatch['values'])[key] === values[key])
  if (index < 0) return type === 'insert' ? [...rows, values] : rows
  return type === 'delete' ? rows.toSpliced(index, 1) : rows.with(index, { ...(rows[index] as object), ...values })
}

export class QueryView {
  readonly query: string
  readonly listeners = new Set<() => void>()
  state: OfflineState<unknown>
  /** Shown until the device has rows of its own. */
  initialRows: readonly unknown[]
  readonly #name: string
  readonly #args: unknown
  readonly #edits: Edits
  /** The last replay. A further mutation continues it. */
  #replay: { readonly base: readonly unknown[]; readonly ids: readonly string[]; readonly rows: readonly unknown[] }

  constructor(query: string, initial: OfflineState<unknown>, edits: Edits) {
    const { name, args } = decode<{ name: string; args: unknown }>(query)
    this.query = query
    this.state = initial
    this.initialRows = initial.rows
    this.#name = name
    this.#args = args
    this.#edits = edits
    this.#replay = { base: initial.rows, ids: [], rows: initial.rows }
  }

  /** Returns whether the state has changed. */
  show(stored: OfflineState<unknown>, mutations: readonly Replayed[]): boolean {
    const { base, ids } = this.#replay
    const continues = base === stored.rows && ids.every((id, i) => mutations[i]?.id === id)
    let rows = continues ? this.#replay.rows : stored.rows
    for (const mutation of mutations.slice(continues ? ids.length : 0))
      guarded(() => (rows = this.#edit(rows, mutation)))
    this.#replay = { base: stored.rows, ids: mutations.map(({ id }) => id), rows }
    const { status, syncedAt, error } = this.state
    const isSame = status === stored.status && syncedAt === stored.syncedAt && error?.message === stored.error?.message
    if (isSame && rows === this.state.rows) return false
    this.state = { ...stored, rows }
    return true
  }

  #edit(rows: readonly unknown[], { name, args, patch }: Replayed): readonly unknown[] {
    const edit = own(own(this.#edits, name), this.#name)
    if (edit !== undefined) {
      const edited = edit(rows, decode<unknown[]>(args)[0], this.#args)
      if (Array.isArray(edited)) return edited
      throw new TypeError(`the optimistic update of "${this.#name}" by "${name}" must return the rows`)
    }
    const change = patch === undefined ? undefined : decode<RowPatch>(patch)
    return change?.query === this.query ? patched(rows, change) : rows
  }
}
