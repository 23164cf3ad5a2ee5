/** The part of a table method that restores its relations from a backup into a running cluster. */
import type { Repository, RestorePlan } from '../../backup/index.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { TableMethods, type TableTraits } from '../catalog/table-traits.ts'
import type { Writing } from '../execute/modify/row-writer.ts'
import type { DdlContext } from '../session/contexts.ts'

export const restoreKind = 'restore'

export interface RestoreSource {
  readonly repository: Repository
  readonly plan: RestorePlan
}

export interface TableRestore extends RestoreSource {
  readonly backup: Catalog
  /** The method's relations as `restore.define` returned them. They still have the backup's OIDs and storage ids. */
  readonly relations: readonly RelationDescriptor[]
  /** Maps the backup's storage ids to the new ones. */
  readonly storages: ReadonlyMap<number, number>
  /** Maps the backup's OIDs to the new ones. Undefined for a single table, whose rows still name the objects around it. */
  readonly oids: ReadonlyMap<number, number> | undefined
  /** Reports further rows. Throws if the job was cancelled. */
  progress(rows: number): Promise<void>
}

export interface TableRestorer extends TableTraits {
  /** Returns the id of the token ring from which a backup reads the table. */
  ringOf?(table: RelationDescriptor): number
  /** Adapts a materialized view that has no `restore`. `sources` holds its sources; without them it becomes a table. */
  restoredView?(view: RelationDescriptor, sources: Catalog | undefined): RelationDescriptor
  /** Without it, a relation is restored as a consensus table, from its keys in the transactional store. */
  readonly restore?: {
    /** Returns the other relations that a restore of this one includes. */
    companions?(relation: RelationDescriptor, backup: Catalog): RelationDescriptor[]
    /** Adapts the renamed descriptor before it is saved. `schemas` holds its schema. */
    define?(session: DdlContext, relation: RelationDescriptor, schemas: Catalog): Writing<RelationDescriptor>
    /** Runs before the descriptors commit. */
    copyRows?(session: DdlContext, restore: TableRestore): Writing
  }
}

export const tableRestorers = new TableMethods<TableRestorer>()
