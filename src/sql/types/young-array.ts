const nulls: unknown[] = Array.from({ length: 64 }, () => null)

/**
 * Returns an array for a decoder to fill. Once ANALYZE or a sort has kept many arrays of one literal or constructor call, V8
 * allocates all its later ones in the old generation, where a scan's garbage is expensive. A slice has no such history.
 */
export function youngArray<T>(length: number): T[] {
  return (length <= nulls.length ? nulls.slice(0, length) : new Array(length).fill(null)) as T[]
}
