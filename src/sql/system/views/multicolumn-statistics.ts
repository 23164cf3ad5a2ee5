/**
 * pg_statistic_ext, what was found for it, and the view over both.
 *
 * Values of type pg_ndistinct and pg_dependencies are their text; those of pg_mcv_list are JSON, which pg_mcv_list_items
 * takes apart.
 */

import { attnumOf } from '../../catalog/column-order.ts'
import type { JointStatistics, RelationDescriptor, StatisticsObject } from '../../catalog/descriptors.ts'
import { schemaName } from '../../catalog/names.ts'
import { registerSetCode } from '../../functions/registry.ts'
import type { CatalogAccess } from '../../session/contexts.ts'
import { arrayOf, SqlArray } from '../../types/container/array.ts'
import { SqlRecord } from '../../types/container/record.ts'
import { builtinType } from '../../types/registry.ts'
import type { Value } from '../../types/type.ts'
import { type Cells, define, vector } from './relation.ts'

type Common = NonNullable<JointStatistics['common']>

function foundFor(s: CatalogAccess, table: RelationDescriptor, { oid }: StatisticsObject): JointStatistics | undefined {
  return s.catalog.statistics(table.oid)?.joint?.find((j) => j.oid === oid)
}

/** {"1, 2": 4} */
function distinctText({ distinct }: JointStatistics): string | null {
  return distinct === undefined ? null : `{${distinct.map((d) => `"${d.columns.join(', ')}": ${d.count}`).join(', ')}}`
}

/** {"1 => 2": 1.000000} */
function dependencyText({ dependencies }: JointStatistics): string | null {
  if (dependencies === undefined) return null
  return `{${dependencies.map((d) => `"${d.from.join(', ')} => ${d.to}": ${d.degree.toFixed(6)}`).join(', ')}}`
}

function* view(s: CatalogAccess): Iterable<Cells> {
  for (const { table, object } of s.catalog.statisticsObjects()) {
    const found = foundFor(s, table, object)
    // Common values are values.
    if (found === undefined || !object.columns.every((c) => s.rights.mayWithColumn(table, c, 'r'))) continue
    const { common = [] } = found
    const grid = (element: number, rows: readonly (readonly Value[])[]) =>
      rows.length === 0 ? null : new SqlArray(element, [rows.length, rows[0].length], [1, 1], rows.flat())
    const column = (of: (item: Common[number]) => number) => (common.length === 0 ? null : arrayOf(701, common.map(of)))
    yield {
      schemaname: schemaName(s.names, table.schema),
      tablename: table.name,
      statistics_schemaname: schemaName(s.names, object.schema),
      statistics_name: object.name,
      statistics_owner: s.catalog.role(object.owner)?.name ?? null,
      attnames: arrayOf(
        19,
        object.columns.map((c) => table.columns[c - 1].name),
      ),
      exprs: null,
      kinds: arrayOf(18, object.kinds),
      inherited: false,
      n_distinct: distinctText(found),
      dependencies: dependencyText(found),
      most_common_vals: grid(
        25,
        common.map((c) => c.values),
      ),
      most_common_val_nulls: grid(
        16,
        common.map((c) => c.values.map((v) => v === null)),
      ),
      most_common_freqs: column((c) => c.frequency),
      most_common_base_freqs: column((c) => c.baseFrequency),
    }
  }
}

export function defineJointStatistics(): void {
  define('pg_statistic_ext', function* (s) {
    for (const { table, object } of s.catalog.statisticsObjects())
      yield {
        oid: object.oid,
        stxrelid: table.oid,
        stxname: object.name,
        stxnamespace: object.schema,
        stxowner: object.owner,
        stxstattarget: object.target ?? -1,
        stxkeys: vector(
          21,
          object.columns.map((n) => attnumOf(table, n)),
        ),
        stxkind: arrayOf(18, object.kinds),
        stxexprs: null,
      }
  })
  define('pg_statistic_ext_data', function* (s) {
    for (const { table, object } of s.catalog.statisticsObjects()) {
      const found = foundFor(s, table, object)
      if (found === undefined) continue
      yield {
        stxoid: object.oid,
        stxdinherit: false,
        stxdndistinct: distinctText(found),
        stxddependencies: dependencyText(found),
        stxdmcv: found.common === undefined ? null : JSON.stringify(found.common),
        stxdexpr: null,
      }
    }
  })
  define('pg_stats_ext', view)
  registerSetCode('pg_stats_ext_mcvlist_items', () => {
    const types = [23, 1009, 1000, 701, 701].map(builtinType)
    const names = ['index', 'values', 'nulls', 'frequency', 'base_frequency']
    return (list: string) =>
      (JSON.parse(list) as Common).map((item, i) => {
        const nulls = item.values.map((v) => v === null)
        const values = [i, arrayOf(25, item.values), arrayOf(16, nulls), item.frequency, item.baseFrequency]
        return new SqlRecord(types, values, names)
      })
  })
}
