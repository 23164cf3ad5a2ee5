/** Looks up operators and casts, both built-in and user-defined. The planner knows the properties of built-in ones only. */
import { type OperatorRow, operatorByOid, operatorsByName } from '../functions/registry.ts'
import type { Catalog } from './catalog.ts'
import { byQualifiedName, type Index } from './descriptor-indexes.ts'
import type { CastDescriptor, OperatorDescriptor, OperatorName } from './descriptors.ts'
import { factSpaces, schemaOfFact } from './extensions.ts'
import { pgCatalog } from './names.ts'

const byTypes: Index = (d) => (d.kind === 'cast' ? [`${d.sourceType} ${d.targetType}`] : [])

export function userCast(catalog: Catalog, source: number, target: number): CastDescriptor | undefined {
  return catalog.count('cast') === 0 ? undefined : catalog.find('cast', byTypes, [`${source} ${target}`])[0]
}

const noHints = { commutator: 0, negator: 0, restrict: '-', join: '-', canMerge: false, canHash: false }

function rowOf({ oid, name, leftType: left, rightType: right, result, func }: OperatorDescriptor): OperatorRow {
  return { oid, name, kind: left === 0 ? 'l' : 'b', left, right, result, code: func, ...noHints }
}

export function operatorRow(catalog: Catalog, oid: number): OperatorRow | undefined {
  const own = catalog.operator(oid)
  return own === undefined ? operatorByOid(oid) : rowOf(own)
}

export function schemaOfOperator(catalog: Catalog, oid: number): number {
  return catalog.operator(oid)?.schema ?? schemaOfFact(catalog, oid) ?? pgCatalog
}

export function operatorsIn(catalog: Catalog, { schema, name }: OperatorName): OperatorRow[] {
  const builtin = factSpaces(catalog, schema).flatMap((space) => operatorsByName(name, space))
  return [...builtin, ...catalog.find('operator', byQualifiedName, [`${schema}.${name}`]).map(rowOf)]
}

/** Returns the OID of an operator's commutator or negator, or 0. Either of the two may have declared the link. */
export function linkedOperator(catalog: Catalog, operator: OperatorDescriptor, link: 'commutator' | 'negator'): number {
  const declared = (o: OperatorDescriptor): number | undefined => {
    const [left, right] = link === 'negator' ? [o.leftType, o.rightType] : [o.rightType, o.leftType]
    return o[link] && operatorsIn(catalog, o[link]).find((row) => row.left === left && row.right === right)?.oid
  }
  return declared(operator) ?? catalog.all('operator').find((other) => declared(other) === operator.oid)?.oid ?? 0
}
