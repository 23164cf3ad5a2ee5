/** Equal keys in one definition, as in `id int PRIMARY KEY UNIQUE`, are one constraint. */
import { nameParts } from '../../bind/type-name.ts'
import type { WrittenConstraint } from './constraints.ts'

function signatureOf({ node, column }: WrittenConstraint): string {
  const flags = [node.nulls_not_distinct, node.without_overlaps, node.deferrable, node.initdeferred].map(Boolean)
  return JSON.stringify([node.keys ? nameParts(node.keys) : [column?.name], nameParts(node.including ?? []), flags])
}

/** Keeps the primary key, or else the first of equal keys. If that has no name, it takes the first that the others have. */
export function withoutRepeatedKeys(written: readonly WrittenConstraint[]): WrittenConstraint[] {
  const ofType = (type: string): WrittenConstraint[] => written.filter(({ node }) => node.contype === type)
  const keys = new Set([...ofType('CONSTR_PRIMARY').slice(0, 1), ...ofType('CONSTR_UNIQUE')])
  const groups = Map.groupBy(keys, signatureOf)
  return written.flatMap((one) => {
    if (!keys.has(one)) return one
    const equal = groups.get(signatureOf(one))!
    if (equal[0] !== one) return []
    return { ...one, node: { ...one.node, conname: equal.find(({ node }) => node.conname)?.node.conname } }
  })
}
