/**
 * The entry `latticedb/offline/tanstack`: a named query as a collection of TanStack DB, which runs local queries over it. The
 * collection syncs the rows with the queued edits, so those outlive a restart. The library is not imported.
 */
import type { MutationTypes } from '../web/device-protocol.ts'
import { type QueryTypes, queryKey, type WithArgs } from '../web/protocol.ts'
import type { OfflineClient } from './offline-client.ts'
import type { RowPatch } from './query-view.ts'

type Key = string | number

/** A mutation's name and arguments. */
export type MutationCall<Mutations extends MutationTypes> = {
  [Name in keyof Mutations & string]: readonly [name: Name, ...WithArgs<Mutations[Name]>]
}[keyof Mutations & string]

export type CollectionOptions<Row, Args, Mutations extends MutationTypes> = {
  /** The column that identifies a row. */
  readonly key: { [Column in keyof Row & string]: Row[Column] extends Key ? Column : never }[keyof Row & string]
  /** Each returns the mutation for one changed row. Without it, the collection rejects that kind of change. */
  readonly insert?: (row: Row) => MutationCall<Mutations>
  readonly update?: (row: Row, changes: Partial<Row>) => MutationCall<Mutations>
  readonly delete?: (row: Row) => MutationCall<Mutations>
} & (undefined extends Args ? { readonly args?: Args } : { readonly args: Args })

interface Sync<Row> {
  begin(): void
  write(message: { type: 'insert' | 'update'; value: Row } | { type: 'delete'; key: Key }): void
  commit(): unknown
  markReady(): void
  markError?(error: unknown): void
}

type Persist<Row> = (parameters: {
  readonly transaction: {
    readonly mutations: readonly { readonly key: unknown; readonly modified: Row; readonly changes: Partial<Row> }[]
  }
}) => Promise<void>

/** The part of TanStack DB's `CollectionConfig` that is used. */
export interface CollectionConfig<Row> {
  readonly id: string
  readonly getKey: (row: Row) => Key
  readonly sync: { readonly rowUpdateMode: 'full'; readonly sync: (sync: Sync<Row>) => () => void }
  readonly onInsert?: Persist<Row>
  readonly onUpdate?: Persist<Row>
  readonly onDelete?: Persist<Row>
}

/** TanStack DB adds these to the rows that it hands out. */
const virtual = /^\$(synced|origin|key|collectionId|hasPendingWrites)$/
const stripped = <T>(row: T): T =>
  Object.fromEntries(Object.entries(row as object).filter(([name]) => !virtual.test(name))) as T

/**
 * Returns the options of `createCollection`. A change of the collection is persisted once its mutation is in the device's queue.
 *
 *   const todos = createCollection(
 *     collectionOptions(client, 'todos', { key: 'id', update: ({ id, done }) => ['setDone', { id, done }] }),
 *   )
 */
export function collectionOptions<
  Types extends QueryTypes,
  Mutations extends MutationTypes,
  Name extends keyof Types & string,
>(
  client: OfflineClient<Types, Mutations>,
  name: Name,
  options: NoInfer<CollectionOptions<Types[Name]['row'], Types[Name]['args'], Mutations>>,
): CollectionConfig<Types[Name]['row']> {
  type Row = Types[Name]['row']
  const [query, key] = [queryKey(name, options.args), options.key as string]
  const getKey = (row: Row): Key => (row as Record<string, Key>)[key]
  const persist = (type: RowPatch['type']): Persist<Row> | undefined => {
    const callOf = options[type] as ((row: Row, changes: Partial<Row>) => readonly unknown[]) | undefined
    if (callOf === undefined) return undefined
    return async ({ transaction }) => {
      const calls = transaction.mutations.map(({ key: id, modified, changes }) => {
        const [row, changed] = [stripped(modified), stripped(changes)]
        const values = { ...((type === 'insert' ? row : type === 'update' ? changed : {}) as object), [key]: id }
        return { call: callOf(row, changed), patch: { query, type, key, values } }
      })
      await Promise.all(calls.map(({ call, patch }) => client.enqueue(call[0] as string, call[1], patch)))
    }
  }
  const sync = ({ begin, write, commit, markReady, markError }: Sync<Row>): (() => void) => {
    let synced = new Map<Key, Row>()
    let [shown, isReady, hasFailed] = [[] as readonly Row[], false, false]
    return (client as OfflineClient).query(name, options.args).subscribe(({ rows, status, error }) => {
      if (rows !== shown) {
        const before = synced
        synced = new Map((shown = rows).map((row) => [getKey(row), row]))
        begin()
        for (const id of before.keys()) if (!synced.has(id)) write({ type: 'delete', key: id })
        for (const [id, value] of synced)
          if (before.get(id) !== value) write({ type: before.has(id) ? 'update' : 'insert', value })
        commit()
      }
      if (isReady || status === 'loading') return
      // A query may recover, so only a failure of the first result is the collection's.
      if (status !== 'error') {
        isReady = true
        markReady()
      } else if (!hasFailed) {
        hasFailed = true
        markError?.(Object.assign(new Error(error!.message), error))
      }
    })
  }
  return {
    id: query,
    getKey,
    sync: { rowUpdateMode: 'full', sync },
    onInsert: persist('insert'),
    onUpdate: persist('update'),
    onDelete: persist('delete'),
  }
}
