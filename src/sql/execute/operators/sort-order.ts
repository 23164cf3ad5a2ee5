/** The order that sort keys put on values and rows. */

import type { Type, Value } from '../../types/type.ts'

export interface SortKey {
  readonly register: number
  readonly type: Type
  readonly descending: boolean
  readonly nullsFirst: boolean
  readonly text: string
}

export type RowOrder = (a: readonly Value[], b: readonly Value[]) => number

/** The order of rows whose cells at `positions` are the keys. */
export function rowOrder(keys: readonly SortKey[], positions: readonly number[]): RowOrder {
  const orders = keys.map((k) => cellOrder(k))
  if (orders.length === 1) {
    const [order] = orders
    const [p] = positions
    return (a, b) => order(a[p], b[p])
  }
  return (a, b) => {
    for (let i = 0; i < orders.length; i++) {
      const d = orders[i](a[positions[i]], b[positions[i]])
      if (d !== 0) return d
    }
    return 0
  }
}

export type CellOrder = (a: Value, b: Value) => number

export function cellOrder(key: Omit<SortKey, 'register' | 'text'>): CellOrder {
  const sign = key.descending ? -1 : 1
  const nullSign = key.nullsFirst ? -1 : 1
  const { type } = key
  const numeric = type.storage === 'i32' || type.storage === 'i16'
  if (numeric) {
    return (a, b) => {
      if (a === null) return b === null ? 0 : nullSign
      if (b === null) return -nullSign
      return (a - b) * sign
    }
  }
  return (a, b) => {
    if (a === null) return b === null ? 0 : nullSign
    if (b === null) return -nullSign
    const d = type.compare(a, b)
    return d < 0 ? -sign : d > 0 ? sign : 0
  }
}
