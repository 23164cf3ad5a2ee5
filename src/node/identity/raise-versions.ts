/** Makes the previous release refuse a cluster node's directory. */
import type { Io } from '../../io/index.ts'
import { openDataDirectory } from '../../storage/index.ts'
import { releaseVersions } from '../../storage/unfinalized.ts'

/** Idempotent. The directory may be open. */
export async function raiseVersions(io: Io, directory: string): Promise<void> {
  await releaseVersions(io, directory)
  await openDataDirectory(io, directory)
}
