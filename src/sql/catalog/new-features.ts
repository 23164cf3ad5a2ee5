/** Recognizes descriptors that the previous release would misread, for the version gate. */
import { boxOid, pointOid } from '../types/oids.ts'
import { type Descriptor, type RelationDescriptor, systemSettingsOid } from './descriptors.ts'
import { hasRowTtl } from './expiry.ts'
import { replicationOf } from './table-traits.ts'

export const placementParameters: readonly string[] = ['replicas', 'regions', 'colocate_with', 'sharding']

/** A quorum table's `replicas` belongs to its token ring. */
export function hasPlacement(table: RelationDescriptor): boolean {
  const isPlacement = (option: string): boolean => placementParameters.includes(option.split('=')[0])
  return table.options?.some(isPlacement) === true && replicationOf(table) !== 'quorum'
}

/** The OIDs of `lattice_document_*`. */
const callsDocumentFunction = /"func":1460\d\b/
/** The OIDs of the graph functions. */
const callsGraphFunction = /"func":145\d\d\b/

const callsTimeSeriesFunction = /"func":144\d\d\b/

/** point, box and their arrays. */
const geometricTypes = new Set([pointOid, boxOid, 1017, 1020])

/** Names the feature of this release that a descriptor uses, if any. */
export function newFeatureOf(descriptor: Descriptor): string | undefined {
  if (descriptor.kind === 'publication') return 'a publication'
  if (descriptor.kind === 'setting' && descriptor.oid === systemSettingsOid) return 'ALTER SYSTEM'
  if (descriptor.kind === 'extension' && descriptor.name === 'postgis') return 'the postgis extension'
  if (descriptor.kind !== 'relation') return undefined
  if (descriptor.columns.some(({ type, dropped }) => !dropped && geometricTypes.has(type)))
    return 'a point or box column'
  if (descriptor.index?.version !== undefined) return `this ${descriptor.index.method} index`
  if (descriptor.options?.some((option) => option.startsWith('compression='))) return 'the compression parameter'
  if (hasRowTtl(descriptor)) return 'a ttl on a consensus table'
  if (callsDocumentFunction.test(JSON.stringify([descriptor.index, descriptor.constraints, descriptor.view])))
    return "a collection's index or schema"
  if (callsGraphFunction.test(JSON.stringify(descriptor.view ?? null))) return 'a view that traverses a graph'
  if (descriptor.options?.some((option) => option.startsWith('time_column='))) return 'a time-series table'
  if (callsTimeSeriesFunction.test(JSON.stringify(descriptor))) return 'a time-series function in a definition'
  if (hasPlacement(descriptor)) return 'a placement parameter'
  return 'streamName' in descriptor ? 'a stream table' : undefined
}
