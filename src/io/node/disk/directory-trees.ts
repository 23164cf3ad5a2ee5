/** Copies and removes whole directories, which the Disk interface does not. */
import { constants } from 'node:fs'
import { cp, rm } from 'node:fs/promises'
import { basename } from 'node:path'

export const directoryTrees = {
  /** Clones files where the file system can. Skips the lock, reserved space and spill files. */
  copy: (from: string, to: string): Promise<void> =>
    cp(from, to, {
      recursive: true,
      dereference: true,
      mode: constants.COPYFILE_FICLONE,
      filter: (path) => path === from || !/^(LOCK.*|BALLAST|temporary|lost\+found)$/.test(basename(path)),
    }),
  remove: (path: string): Promise<void> => rm(path, { recursive: true, force: true }),
}
