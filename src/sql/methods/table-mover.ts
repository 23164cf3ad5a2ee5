/** The part of a table method that lets a table enter and leave its mode (operations/mode-change). */

import type { Catalog } from '../catalog/catalog.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { TableMethods, type TableTraits } from '../catalog/table-traits.ts'
import type { Writing } from '../execute/modify/row-writer.ts'
import type { DdlContext } from '../session/contexts.ts'
import type { Database } from '../session/database/database.ts'
import type { Value } from '../types/type.ts'

export interface RowPage {
  /** By attribute number − 1. */
  readonly rows: Value[][]
  /** Where any node can continue. Undefined after the last page. */
  readonly next: string | undefined
}

export interface TableMover {
  /** Returns an arriving table with the mode's default options. */
  withDefaults?(session: DdlContext, table: RelationDescriptor): Writing<RelationDescriptor>
  /** Throws for a definition that the mode cannot keep, although it has the capabilities. It changes nothing. */
  check?(session: DdlContext, table: RelationDescriptor): void
  /** Throws for an arriving row that the mode would change. */
  checkRow?(session: DdlContext, table: RelationDescriptor, values: readonly Value[]): void
  /** Lists the data that leaving would lose. It runs in the statement and again under the job's lock. */
  losses?(session: DdlContext, table: RelationDescriptor): Writing<string[]>
  /** Runs before the table is locked. Fetches the writes of other sites, and warns of those that may follow. */
  leaving?(session: DdlContext, table: RelationDescriptor): Writing
  /** Runs on every node. Afterwards `read` sees, from any node, all writes that this one has accepted. */
  settle?(database: Database, catalog: Catalog, table: RelationDescriptor): Promise<void>
  /** Counts the stored writes, if some bypass table locks. */
  countWrites?(session: DdlContext, table: RelationDescriptor): Promise<number>
  /** Reads about `limit` rows. Absent if a consensus table can use the rows where they are. */
  read?(session: DdlContext, table: RelationDescriptor, from: string | undefined, limit: number): Writing<RowPage>
  /** Runs in the transaction that ends the mode. */
  left?(session: DdlContext, table: RelationDescriptor, writes: number | undefined): void
  /** Deletes a partial copy that no storage id names. */
  discard?(database: Database, table: Pick<RelationDescriptor, 'eventView'>): Promise<void>
}

export interface MovableTables extends TableTraits {
  /** Without it, no table enters or leaves the mode. */
  readonly mover?: TableMover
}

export const tableMovers = new TableMethods<MovableTables>()

export const modeChangeKind = 'change mode'
