/** The order of keys in jsonb objects and hstores: by their length in bytes, then by their bytes. */
import { partitionPoint } from '../../base/index.ts'
import { compareText, utf8Length } from './string/code-points.ts'

/** Estimate: up to this many keys, linear search and insertion sort are faster. */
const maxLinearKeys = 16

export function compareKeys(a: string, b: string): number {
  return utf8Length(a) - utf8Length(b) || compareText(a, b)
}

/** Returns the position of a key among ordered keys, or -1. */
export function indexOfKey(keys: readonly string[], key: string): number {
  if (keys.length <= maxLinearKeys) return keys.indexOf(key)
  const at = partitionPoint(0, keys.length, (i) => compareKeys(keys[i], key) < 0)
  return keys[at] === key ? at : -1
}

/** Returns the positions of the keys in their order. Of equal keys it has only the first or the last. */
export function keyOrder(keys: readonly string[], kept: 'first' | 'last'): number[] {
  const lengths = keys.map(utf8Length)
  const compare = (i: number, j: number): number => lengths[i] - lengths[j] || compareText(keys[i], keys[j])
  const order = keys.map((_, i) => i)
  if (keys.length > maxLinearKeys) order.sort(compare)
  else
    for (let i = 1; i < keys.length; i++) {
      let at = i
      for (; at > 0 && compare(order[at - 1], i) > 0; at--) order[at] = order[at - 1]
      order[at] = i
    }
  let count = 0
  for (const i of order) {
    if (count === 0 || keys[i] !== keys[order[count - 1]]) order[count++] = i
    else if (kept === 'last') order[count - 1] = i
  }
  return count === order.length ? order : order.slice(0, count)
}
