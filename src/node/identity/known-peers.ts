/** The PEERS file: the other members, as a node last knew them. */
import type { Member } from '../../cluster/index.ts'
import { type Io, readText } from '../../io/index.ts'
import { replaceFile } from '../../storage/replace-file.ts'

const peersFile = 'PEERS'

/** The file is only a hint, so a missing or torn one has no members. */
export async function readPeers(io: Io, directory: string): Promise<Member[]> {
  if (!(await io.disk.list(directory)).includes(peersFile)) return []
  try {
    return JSON.parse(await readText(io, `${directory}/${peersFile}`)) as Member[]
  } catch {
    return []
  }
}

/** Replaces the file durably: after a power cut on all nodes, it may be their only way to find each other. */
export function writePeers(io: Io, directory: string, json: string): Promise<void> {
  return replaceFile(io, io.disk, `${directory}/${peersFile}`, Buffer.from(json))
}
