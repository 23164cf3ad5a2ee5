/** Recognizes descriptors that the previous release would misread, for the version gate. */
import type { Descriptor } from './descriptors.ts'

/** Names the feature of this release that a descriptor uses, if any. */
export function newFeatureOf(descriptor: Descriptor): string | undefined {
  if (descriptor.kind === 'publication') return 'a publication'
  return 'streamName' in descriptor ? 'a stream table' : undefined
}
