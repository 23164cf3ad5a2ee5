/** Recognizes descriptors that the previous release would misread, for the version gate. */
import { type Descriptor, systemSettingsOid } from './descriptors.ts'

/** Names the feature of this release that a descriptor uses, if any. */
export function newFeatureOf(descriptor: Descriptor): string | undefined {
  if (descriptor.kind === 'publication') return 'a publication'
  if (descriptor.kind === 'setting' && descriptor.oid === systemSettingsOid) return 'ALTER SYSTEM'
  if (descriptor.kind !== 'relation') return undefined
  if (descriptor.options?.some((option) => option.startsWith('compression='))) return 'the compression parameter'
  return 'streamName' in descriptor ? 'a stream table' : undefined
}
