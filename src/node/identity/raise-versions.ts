/** Makes the releases below a cluster version refuse a cluster node's directory. */
import { formats } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { openDataDirectory } from '../../storage/index.ts'
import { releaseVersions } from '../../storage/unfinalized.ts'

/** Idempotent. The directory may be open. */
export async function raiseVersions(
  io: Io,
  directory: string,
  version: number = formats.cluster.current,
): Promise<void> {
  if (version >= formats.cluster.current) await releaseVersions(io, directory)
  await openDataDirectory(io, directory, undefined, version)
}
