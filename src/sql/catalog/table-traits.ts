/**
 * The catalog's part of a table method: the relations that it owns and the features that they support.
 * methods/table-method.ts combines it with the planner's and DDL's parts.
 */

import { DbError } from '../../base/index.ts'
import type { RelationDescriptor } from './descriptors.ts'

/** A method lists the capabilities that it supports. All others are rejected, including those added later. */
export const tableCapabilities = [
  'insert',
  'update',
  'delete',
  'upsert',
  'merge',
  'truncate',
  'rowLocks',
  'currentOf',
  'sampling',
  'statistics',
  'indexes',
  'primaryKey',
  'unique',
  'exclusion',
  'foreignKeys',
  'triggers',
  'rules',
  'rowSecurity',
  'inheritance',
  'partitioning',
  'temporary',
  'createAs',
  'alter',
  'rename',
  // The rows are in the transactional store, where DDL can validate, rewrite and copy them.
  'rewrite',
  // The rows are in the transactional store, so the change feed carries them: publications and lattice_changes().
  'changeFeed',
  // Without the change feed, its scans must report an `OutsideSource` to the run's read recorder.
  'liveQueries',
  // Committed rows have xmin and xmax.
  'xmin',
  // A row can carry its transaction's id, so its xmin is known before the commit.
  'rowStamps',
  // Statements may run while the node has no catalog lease.
  'offline',
] as const

export type TableCapability = (typeof tableCapabilities)[number]

/** The fields that select a method. CREATE knows them before it has a descriptor. */
export type TableKind = Pick<RelationDescriptor, 'relkind' | 'options' | 'partitionOf'>

/** How a table's rows are stored, where that is not in primary key order. */
export interface TableLayout {
  /** The attribute number of a column that comes first in every row key. */
  readonly leadingColumn: number
  /** Rows with smaller keys have been dropped, and scans must skip them. */
  readonly firstKey: Uint8Array | undefined
  /** Each node discards the dropped rows by itself, so the replicas may differ. */
  readonly discardsLocally: boolean
  /** The leading column is a time, and column blocks use the dense codecs of time series. */
  readonly packsColumns: boolean
}

export interface TableTraits {
  readonly name: string
  /** Completes "a table that …" in error messages. */
  readonly description: string
  readonly capabilities: ReadonlySet<TableCapability>
  /** Its tables are served after a restart without a majority, so each node keeps a copy of the catalog. */
  readonly needsCatalogCopy?: boolean
  /** Its materialized views hold rows that cannot be recomputed, so DELETE may erase them. */
  readonly erasable?: boolean
  /** Error hints for missing capabilities. */
  readonly hints?: Readonly<Partial<Record<TableCapability, string>>>
  owns(relation: TableKind): boolean
  layout?(table: RelationDescriptor): TableLayout | undefined
  /** Throws snapshot_too_old if rows of the `past` table have been dropped without leaving history. */
  requireHistory?(past: RelationDescriptor, present: RelationDescriptor | undefined): void
}

/** The registered methods, as one layer sees them. When two methods own a relation, the later one wins. */
export class TableMethods<Part extends TableTraits> {
  readonly all: Part[] = []

  /** Partitions store their options unchecked, so a stored mode that no method knows means consensus. */
  of(relation: TableKind): Part {
    return this.#find(relation) ?? this.forNew({ relkind: relation.relkind })
  }

  #find(relation: TableKind): Part | undefined {
    for (let i = this.all.length - 1; i >= 0; i--) if (this.all[i].owns(relation)) return this.all[i]
    return undefined
  }

  /** Throws feature_not_supported if no method owns the relation. */
  forNew(relation: TableKind): Part {
    const method = this.#find(relation)
    if (method !== undefined) return method
    throw new DbError(
      'feature_not_supported',
      `replication mode "${replicationOf(relation)}" is not available on this node`,
      {
        hint: 'Omit the option, or use replication = consensus, local, quorum or stream.',
      },
    )
  }
}

export const tableTraits = new TableMethods<TableTraits>()

export function layoutOf(table: RelationDescriptor): TableLayout | undefined {
  return tableTraits.of(table).layout?.(table)
}

export function replicationOf(relation: TableKind): string {
  return optionOf(relation, 'replication') ?? 'consensus'
}

export function supports(relation: TableKind | undefined, capability: TableCapability): boolean {
  return relation !== undefined && tableTraits.of(relation).capabilities.has(capability)
}

/** Throws feature_not_supported. `feature` names the statement or clause in the message; `kind` selects the method. */
export function requireCapability(
  relation: RelationDescriptor,
  capability: TableCapability,
  feature: string,
  kind: TableKind = relation,
): void {
  const { capabilities, description, hints } = tableTraits.of(kind)
  if (capabilities.has(capability)) return
  throw new DbError(
    'feature_not_supported',
    `${feature} is not available for "${relation.name}", which ${description}`,
    {
      hint: hints?.[capability] ?? 'Use a table WITH (replication = consensus).',
    },
  )
}

export function optionOf(relation: Pick<RelationDescriptor, 'options'>, name: string): string | undefined {
  return relation.options?.find((o) => o.startsWith(`${name}=`))?.slice(name.length + 1)
}

export function withOption(table: RelationDescriptor, name: string, value: string): RelationDescriptor {
  const others = table.options?.filter((option) => !option.startsWith(`${name}=`)) ?? []
  return { ...table, options: [...others, `${name}=${value}`] }
}

/** Writers normally wait for the job's lock. They get this error while no node runs the job. */
export function changingMode({ name, modeChange }: RelationDescriptor): DbError {
  return new DbError('serialization_failure', `"${name}" is changing its replication mode`, {
    hint: `Retry when job ${modeChange!.job} in lattice_jobs has ended, or cancel it with lattice_cancel_job().`,
  })
}
