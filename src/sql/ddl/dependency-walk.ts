/**
 * The depth-first search for the objects that a DROP removes, as in PostgreSQL's `findDependentObjects`. The newest dependent
 * is followed first, which decides the order of the report and the object that each one is said to depend on.
 */

/** An object, as reached over one dependency. */
export interface DependencyNode {
  /** Its description in messages, which identifies it. */
  readonly name: string
  /** Its age. A column or default has its table's OID. */
  readonly oid: number
  /** It goes silently with the object that it was reached from, such as an index with its column. */
  readonly isAutomatic?: boolean
  dependents?(): Iterable<this>
}

export interface FoundDependent<Node> {
  readonly node: Node
  readonly name: string
  /** The first object that it was reached from. */
  readonly needs: string
  /** Whether some dependency on a dropped object is automatic. It then needs no CASCADE, and is not reported. */
  isAutomatic: boolean
}

/** Returns the dependents of the roots in the order of the report. The reverse order is safe for dropping them. */
export function findDependents<Node extends DependencyNode>(roots: readonly Node[]): FoundDependent<Node>[] {
  const seen = new Map<string, FoundDependent<Node> | undefined>(roots.map(({ name }) => [name, undefined]))
  const found: FoundDependent<Node>[] = []
  const visit = (below: Node): void => {
    for (const node of [...(below.dependents?.() ?? [])].sort((a, b) => b.oid - a.oid)) {
      const { name, isAutomatic = false } = node
      const known = seen.get(name)
      if (known !== undefined) known.isAutomatic ||= isAutomatic
      if (seen.has(name)) continue
      const dependent = { node, name, needs: below.name, isAutomatic }
      seen.set(name, dependent)
      visit(node)
      found.push(dependent)
    }
  }
  for (const root of roots) visit(root)
  return found.reverse()
}
