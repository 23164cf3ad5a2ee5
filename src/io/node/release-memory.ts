/** Returns free memory to the operating system. */
import type { dlopen } from 'node:ffi'

let trim: (() => void) | undefined

/** glibc keeps freed chunks resident unless they lie at the end of an arena. Other allocators have no such call. */
function loadTrim(): () => void {
  try {
    const ffi = process.getBuiltinModule('node:ffi') as { dlopen: typeof dlopen }
    const { functions } = ffi.dlopen(null, { malloc_trim: { arguments: ['uint64'], return: 'int32' } })
    return () => void functions.malloc_trim(0n)
  } catch {
    return () => {}
  }
}

/** Returns the resident bytes. Only a server has `gc`, and its flags silence the warning about node:ffi. */
export function releaseMemory(): number {
  if (globalThis.gc !== undefined) {
    // It frees young buffers, and waits until those of an earlier collection are freed.
    globalThis.gc({ type: 'minor' })
    trim ??= loadTrim()
    trim()
  }
  return process.memoryUsage.rss()
}
