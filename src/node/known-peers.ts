/** The PEERS file: the other members, as a node last knew them. */
import type { Member } from '../cluster/index.ts'
import { type Io, readText } from '../io/index.ts'

export const peersFile = 'PEERS'

/** The file is only a hint, so a missing or torn one has no members. */
export async function readPeers(io: Io, directory: string): Promise<Member[]> {
  if (!(await io.disk.list(directory)).includes(peersFile)) return []
  try {
    return JSON.parse(await readText(io, `${directory}/${peersFile}`)) as Member[]
  } catch {
    return []
  }
}
