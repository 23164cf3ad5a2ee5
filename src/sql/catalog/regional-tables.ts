/** Regional tables, whose rows are placed in named regions, and reference tables, which several regions read locally. */
import { getOrInsert } from '../../base/index.ts'
import type { Catalog } from './catalog.ts'
import { CatalogMemo } from './catalog-memo.ts'
import type { RelationDescriptor } from './descriptors.ts'
import { ancestorsOf, leavesOf } from './partitions.ts'

const known = new CatalogMemo<Map<number, boolean>>()

const hasOption = ({ options }: RelationDescriptor, prefix: string): boolean =>
  options?.some((option) => option.startsWith(prefix)) === true

export const namesRegions = (table: RelationDescriptor): boolean => hasOption(table, 'regions=')

export const isReferenceTable = (table: RelationDescriptor): boolean => hasOption(table, 'read_lease_regions=')

/** Whether the table, a table above it or one of its partitions names regions. */
export function isRegional(catalog: Catalog, table: RelationDescriptor): boolean {
  if (table.partitionOf === undefined && table.partitioning === undefined) return namesRegions(table)
  const tables = getOrInsert(known, catalog, () => new Map())
  if (!tables.has(table.oid)) {
    const isPlaced = (leaf: RelationDescriptor): boolean => [leaf, ...ancestorsOf(catalog, leaf)].some(namesRegions)
    tables.set(table.oid, leavesOf(catalog, table).some(isPlaced))
  }
  return tables.get(table.oid)!
}

/** Whether the table is regional, and is partitioned or a partition. */
export const isPartitionedByRegion = (catalog: Catalog, table: RelationDescriptor): boolean =>
  (table.partitionOf ?? table.partitioning) !== undefined && isRegional(catalog, table)
