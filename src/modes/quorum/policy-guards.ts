/**
 * Optimistic validation for row security. A write is stamped at its commit, so it would reach a row that has passed to another
 * tenant since the statement's check. The commit therefore reads the cells that the policies have tested once more.
 */
import { DbError } from '../../base/index.ts'
import { keyName } from '../../replication/quorum/index.ts'
import type { Value } from '../../sql/types/type.ts'
import type { QuorumSession } from './quorum-session.ts'
import type { RowCodec } from './row-codec.ts'
import { RowReader } from './row-reader.ts'

export interface PolicyGuard {
  /** The position of its mutation in the write buffer. */
  readonly position: number
  readonly key: Uint8Array
  readonly codec: RowCodec
  readonly columns: readonly number[]
  readonly tested: string
}

export function testedCells(codec: RowCodec, columns: readonly number[], values: readonly Value[]): string {
  return JSON.stringify(
    columns.map((column) =>
      (values[column - 1] ?? null) === null ? null : keyName(codec.cell(column, values[column - 1])),
    ),
  )
}

/** Throws serialization_failure. A row's later writes have tested the transaction's own values, so only its first counts. */
export async function validateGuards(
  session: QuorumSession,
  guards: readonly PolicyGuard[],
  nowMicros: number,
): Promise<void> {
  const first = new Map(guards.toReversed().map((guard) => [keyName(guard.key), guard]))
  for (const [table, group] of Map.groupBy(first.values(), ({ codec }) => codec.table))
    for await (const { rows } of new RowReader(session, table, -1, nowMicros, 'quorum').byKeys(
      group.map(({ key }) => key),
    ))
      for (const { key, record } of rows) {
        const { codec, columns, tested } = first.get(keyName(key))!
        if (testedCells(codec, columns, codec.values(record)) !== tested)
          throw new DbError(
            'serialization_failure',
            `a row of "${table.descriptor.name}" has changed since its row-level security check`,
            {
              hint: 'The transaction might succeed if retried.',
            },
          )
      }
}
