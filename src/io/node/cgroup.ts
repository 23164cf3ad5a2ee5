/** The memory limit of a Linux process's control group. Node reads only the group's own, but those of its ancestors apply too. */
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

/** Returns bytes, or Infinity. */
export function cgroupMemoryLimit(read: (path: string) => string = readOrEmpty): number {
  let limit = Number.POSITIVE_INFINITY
  for (const [, controllers, group] of read('/proc/self/cgroup').matchAll(/^\d+:([^:]*):(\/.*)$/gm)) {
    const isUnified = controllers === ''
    if (!isUnified && !controllers.split(',').includes('memory')) continue
    const root = isUnified ? '/sys/fs/cgroup' : '/sys/fs/cgroup/memory'
    for (let path = posix.normalize(group); ; path = posix.dirname(path)) {
      for (const file of isUnified ? ['memory.max', 'memory.high'] : ['memory.limit_in_bytes'])
        limit = Math.min(limit, Number(read(posix.join(root, path, file))) || limit)
      if (path === '/') break
    }
  }
  return limit
}
