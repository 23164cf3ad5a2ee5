/** `lattice sql DIRECTORY`: opens the directory in this process, unless another process holds it. */
import { DbError } from '../../base/index.ts'
import { open } from '../../client/index.ts'
import { checkDirectoryPath } from '../../client/open/directory-path.ts'
import { pathExists } from '../../io/node/disk/real-path.ts'

/** Afterwards some process holds the directory and serves its lock. Returns a function that ends this one's hold. */
export async function holdDirectory(path: string, keyFile: string | undefined): Promise<() => Promise<void>> {
  if (path === ':memory:')
    throw new DbError('invalid_parameter_value', 'the shell needs a directory or a connection string')
  checkDirectoryPath(path)
  if (!pathExists(path)) {
    // A bare word is more likely a database name, as psql takes it.
    if (!/[/\\]/.test(path))
      throw new DbError('undefined_file', `the directory ${path} does not exist`, {
        hint: `Write ./${path} to create it, or pass a postgres:// URL.`,
      })
    process.stderr.write(`Creating a database in ${path}.\n`)
  }
  try {
    const db = await open(path, { keyFile })
    return () => db.close()
  } catch (error) {
    if (error instanceof DbError && error.code === 'lock_file_exists') return async () => {}
    throw error
  }
}
