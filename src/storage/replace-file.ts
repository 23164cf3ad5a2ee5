/** Whole-file reads and atomic replacement. */
import type { Disk, File, Io } from '../io/index.ts'
import { whenDescriptor } from './descriptors.ts'

/** The disk itself, or a keyring that encrypts what passes through it. */
export type FileOpener = Pick<Disk, 'open'>

/** The suffix of a replacement that is still being written. */
export const draftSuffix = '.new'
const chunkBytes = 1 << 20

export async function readWhole(file: File): Promise<Buffer> {
  const bytes = Buffer.allocUnsafeSlow(await file.size())
  return bytes.subarray(0, await file.read(bytes, 0, bytes.length, 0))
}

export async function readFile(files: FileOpener, path: string): Promise<Buffer> {
  const file = await files.open(path, { readOnly: true })
  return readWhole(file).finally(() => file.close())
}

/** Creates or replaces a file atomically and durably. A crash may leave a draft behind. */
export async function replaceFile(io: Io, files: FileOpener, path: string, bytes: Uint8Array): Promise<void> {
  const draft = path + draftSuffix
  const syncParent = () => whenDescriptor(io, () => io.disk.syncDirectory(path.slice(0, path.lastIndexOf('/'))))
  const file = await files.open(draft, { create: true })
  try {
    await file.truncate(0)
    for (let at = 0; at < bytes.length; at += chunkBytes)
      await file.write(bytes, at, Math.min(chunkBytes, bytes.length - at), at)
    await file.sync()
  } catch (error) {
    await io.disk.remove(draft)
    throw error
  } finally {
    await file.close()
  }
  await syncParent()
  await io.disk.rename(draft, path)
  await syncParent().catch((error: unknown) => {
    // Either version may survive a crash, so no caller could continue safely.
    io.fatal(`could not make ${path} durable`, error)
    throw error
  })
}
