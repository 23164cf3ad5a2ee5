/** The UNFINALIZED file, which keeps a cluster node's directory in the previous release's formats during a rolling upgrade. */
import { type Io, writeText } from '../io/index.ts'

const name = 'UNFINALIZED'

export async function isUnfinalized(io: Io, directory: string): Promise<boolean> {
  return (await io.disk.list(directory)).includes(name)
}

/** Call it before the directory is opened. */
export async function holdVersions(io: Io, directory: string): Promise<void> {
  if (await isUnfinalized(io, directory)) return
  await writeText(io, `${directory}/${name}`, '')
  await io.disk.syncDirectory(directory)
}

/** The next `openDataDirectory` records this release's versions, and makes the removal durable. */
export async function releaseVersions(io: Io, directory: string): Promise<void> {
  if (await isUnfinalized(io, directory)) await io.disk.remove(`${directory}/${name}`)
}
