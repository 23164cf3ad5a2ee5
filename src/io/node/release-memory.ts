/** Returns free memory to the operating system, and unmaps the pages of Node's executable, which the kernel maps again on use. */
import type { dlopen } from 'node:ffi'
import { readFileSync } from 'node:fs'

const dontNeed = 4
/** Most of the resident code is in use and returns at once, so each call unmaps only this much. A multiple of every page size. */
const codeSliceBytes = 2n << 20n

type Range = readonly [start: bigint, end: bigint]

let release: (() => void) | undefined

/** Returns the executable's read-only ranges. The constants are mostly Node's startup snapshot and the source of its own modules. */
export function executableRanges(smaps: string, executable: string): { constants: Range[]; code: Range[] } {
  const [constants, code]: Range[][] = [[], []]
  const mappings = smaps.matchAll(/^(\w+)-(\w+) r-(.)p \S+ \S+ \d+ +(.*)\n[\s\S]*?^Anonymous: +(\d+)/gm)
  for (const [, start, end, execute, path, anonymous] of mappings) {
    // The loader's relocations are anonymous pages, and would be lost.
    if (path !== executable || anonymous !== '0') continue
    const ranges = execute === 'x' ? code : constants
    ranges.push([BigInt(`0x${start}`), BigInt(`0x${end}`)])
  }
  // V8 maps its builtins once more for each thread, and other memory takes those addresses when the thread ends.
  return { constants, code: code.filter(([, end]) => constants.some(([start]) => start === end)) }
}

/** glibc keeps freed chunks resident unless they lie at the end of an arena. Other allocators have no such call. */
function loadRelease(): () => void {
  try {
    const ffi = process.getBuiltinModule('node:ffi') as { dlopen: typeof dlopen }
    const { functions } = ffi.dlopen(null, {
      malloc_trim: { arguments: ['uint64'], return: 'int32' },
      madvise: { arguments: ['uint64', 'uint64', 'int32'], return: 'int32' },
    })
    const { constants, code } = executableRanges(readFileSync('/proc/self/smaps', 'utf8'), process.execPath)
    const slices: Range[] = []
    for (const [start, end] of code)
      for (let at = start; at < end; at += codeSliceBytes)
        slices.push([at, at + codeSliceBytes < end ? at + codeSliceBytes : end])
    return () => {
      functions.malloc_trim(0n)
      const next = slices.splice(0, 1)
      slices.push(...next)
      for (const [start, end] of [...constants, ...next]) functions.madvise(start, end - start, dontNeed)
    }
  } catch {
    return () => {}
  }
}

/** Returns the resident bytes. Only a server has `gc`, and its flags silence the warning about node:ffi. */
export function releaseMemory(): number {
  if (globalThis.gc !== undefined) {
    // It frees young buffers, and waits until those of an earlier collection are freed.
    globalThis.gc({ type: 'minor' })
    release ??= loadRelease()
    release()
  }
  return process.memoryUsage.rss()
}
