/** Opens a directory or ':memory:'. The engine loads only if this process runs it. */
import { DbError, version } from '../../base/index.ts'
import { realPath } from '../../io/node/disk/real-path.ts'
import type { Client } from '../client.ts'
import { FailoverDirectory } from './failover-directory.ts'
import { type LocalDatabase, localClient } from './local-database.ts'
import type { OpenOptions } from './open-remote.ts'

/** The copy of this module that has a directory open, and the number of its clients. */
interface Owner {
  readonly open: typeof openTarget
  clients: number
}

/** A dev server may evaluate the package again on reload, and a program may load both its ES and CommonJS builds. */
const owners = ((globalThis as Record<symbol, Map<string, Owner> | undefined>)[
  Symbol.for(`latticedb.directories.${version}`)
] ??= new Map())

export async function openLocal(target: string, options: OpenOptions): Promise<Client> {
  if (target === ':memory:') return openTarget(target, options, () => {})
  const path = realPath(target)
  const owner = owners.get(path) ?? { open: openTarget, clients: 0 }
  owners.set(path, owner)
  owner.clients++
  const left = (): void => void (--owner.clients === 0 && owners.delete(path))
  try {
    return await owner.open(target, options, left)
  } catch (error) {
    left()
    throw error
  }
}

async function openTarget(target: string, options: OpenOptions, onClosed: () => void): Promise<Client> {
  const embed = async (path: string): Promise<LocalDatabase> =>
    (await import('./open-embedded.ts')).openEmbedded(path, options)
  if (options.shared && target !== ':memory:')
    return localClient(await FailoverDirectory.open(target, options, embed), options, onClosed)
  try {
    return localClient(await embed(target), options, onClosed)
  } catch (error) {
    if (error instanceof DbError && error.code === 'lock_file_exists')
      error.hint += ' To use it from several processes of one machine, call open(path, { shared: true }).'
    throw error
  }
}
