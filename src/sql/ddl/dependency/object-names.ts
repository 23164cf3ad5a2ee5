/** The descriptions of objects in messages, such as "column a of table t". */

import type {
  CastDescriptor,
  PublicationDescriptor,
  RelationDescriptor,
  TriggerDescriptor,
} from '../../catalog/descriptors.ts'
import { extensionOf } from '../../catalog/extensions.ts'
import { factsOf } from '../../catalog/facts.ts'
import { findRelation, schemaName } from '../../catalog/names.ts'
import { searchKindNames } from '../../catalog/search-objects.ts'
import { operatorClassByOid } from '../../functions/catalog-rows.ts'
import type { DdlContext } from '../../session/contexts.ts'
import { statisticsWords } from '../table/statistics.ts'
import type { CatalogObject } from './dependency-graph.ts'
import { catalogObject } from './dependency-graph.ts'

export function describeObject(session: DdlContext, { kind, oid, column, holder }: CatalogObject): string {
  const { catalog } = session
  const { names } = session.types
  const table = holder as RelationDescriptor
  const partOf = (parts: readonly { oid: number; name: string }[] | undefined): string =>
    `${kind} ${parts!.find((part) => part.oid === oid)!.name}`
  switch (kind) {
    case 'relation':
      if (holder === undefined) return `view ${names.display('regclass', oid)}`
      if (column === undefined) return describeRelation(session, table)
      return `column ${table.columns[column - 1].name} of ${table.relkind === 'c' ? 'composite ' : ''}${describeRelation(session, table)}`
    case 'default':
      return `default value for ${describeObject(session, catalogObject(table, column))}`
    case 'constraint':
      return holder?.kind === 'type'
        ? partOf(holder.checks)
        : `${partOf(table.constraints)} on ${describeRelation(session, table)}`
    case 'rule':
    case 'policy':
      return `${partOf(kind === 'rule' ? table.rules : table.policies)} on ${describeRelation(session, table)}`
    case 'trigger': {
      const trigger = holder as TriggerDescriptor
      return `trigger ${trigger.name} on ${describeRelation(session, catalog.relationOf(trigger.table))}`
    }
    case 'statisticsObject':
      return statisticsWords(session, table.statisticsObjects!.find((object) => object.oid === oid)!)
    case 'publishedTable': {
      const { name, tables } = holder as PublicationDescriptor
      return `publication of ${describeRelation(session, catalog.relationOf(tables.find((one) => one.oid === oid)!.table))} in publication ${name}`
    }
    case 'type':
      return `type ${names.display('regtype', oid)}`
    case 'function':
      return `function ${names.display('regprocedure', oid)}`
    case 'cast': {
      const { sourceType, targetType } = holder as CastDescriptor
      return `cast from ${names.display('regtype', sourceType)} to ${names.display('regtype', targetType)}`
    }
    case 'operator':
      return `operator ${names.display('regoperator', oid)}`
    case 'operatorClass': {
      const { name, method } = operatorClassByOid(oid)!
      return `operator class ${name} for access method ${factsOf('pg_am').find((row) => Number(row.oid) === method)!.amname}`
    }
    case 'searchTemplate':
      return `text search template ${extensionOf(oid)}`
    case 'searchConfiguration':
    case 'searchDictionary':
      return `${searchKindNames[kind]} ${names.display(kind === 'searchDictionary' ? 'regdictionary' : 'regconfig', oid)}`
    default:
      return `${kind} ${(holder as { name: string }).name}`
  }
}

const kindNames: Record<string, string> = {
  r: 'table',
  v: 'view',
  m: 'materialized view',
  S: 'sequence',
  i: 'index',
  c: 'type',
}

export function describeRelation(session: DdlContext, r: RelationDescriptor): string {
  const visible = findRelation(session.names, undefined, r.name)?.oid === r.oid
  return `${kindNames[r.relkind]} ${visible ? r.name : `${schemaName(session.names, r.schema)}.${r.name}`}`
}
