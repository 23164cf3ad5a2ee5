/** What reg* types ask: names to oids and back, by this session's search path. */

import { DbError } from '../../base/index.ts'
import { candidatesNamed, functionRow, isOperatorVisible, operatorsNamed } from '../bind/calls.ts'
import { type BindContext, ParameterTypes } from '../bind/context.ts'
import { findType, formatType, quoteIdentifier, resolveTypeName } from '../bind/type-name.ts'
import { caseRulesOf, collationName, collationNamed, defaultCollation, findCollation } from '../catalog/collations.ts'
import { findRelation, relationVisible, schemaName, schemaNamed, schemaOfFunction } from '../catalog/names.ts'
import { operatorRow, schemaOfOperator } from '../catalog/operators.ts'
import { isSearchObjectVisible, searchObject, searchObjectNamed } from '../catalog/search-objects.ts'
import { systemRelation } from '../catalog/system-schema.ts'
import { withQuoting } from '../functions/string/quote.ts'
import { parse } from '../parse/parser.ts'
import { truncateName } from '../types/string/text.ts'
import type { CatalogNames, RegKind, SearchObjects, TypeContext } from '../types/type.ts'
import type { Planning, StatementContext } from './contexts.ts'

type NamingContext = Planning & Pick<StatementContext, 'reads'>

export class RegNames implements CatalogNames {
  readonly #session: NamingContext

  constructor(session: NamingContext) {
    this.#session = session
  }

  isTurkic(): boolean {
    return caseRulesOf(this.#session.catalog, defaultCollation).alphabet === 'turkic'
  }

  searchObjects(): SearchObjects {
    return this.#session.catalog
  }

  get #context() {
    return this.#session.bindContext('', new ParameterTypes([], false))
  }

  #recordRead(): void {
    if (this.#session.reads !== undefined) this.#session.reads.readsCatalog = true
  }

  lookup(kind: RegKind, text: string, mayMiss = false): number {
    this.#recordRead()
    const { names } = this.#session
    switch (kind) {
      case 'regclass': {
        const parts = splitName(text)
        const relation = findRelation(
          names,
          parts.length > 1 ? parts[parts.length - 2] : undefined,
          parts[parts.length - 1],
        )
        if (relation !== undefined || mayMiss) return relation?.oid ?? 0
        throw new DbError('undefined_table', `relation "${parts.join('.')}" does not exist`)
      }
      case 'regtype':
        // The grammar has no other reading of a plain identifier.
        if (mayMiss && quoteIdentifier(text) === text) return findType(this.#context, splitName(text)) ?? 0
        return typeOid(this.#context, text)
      case 'regnamespace': {
        const oid = schemaNamed(names, splitName(text)[0])
        if (oid !== undefined || mayMiss) return oid ?? 0
        throw new DbError('invalid_schema_name', `schema "${text}" does not exist`)
      }
      case 'regrole': {
        const role = names.catalog.roleNamed(splitName(text)[0])
        if (role !== undefined || mayMiss) return role?.oid ?? 0
        throw new DbError('undefined_object', `role "${text}" does not exist`)
      }
      case 'regproc':
      case 'regprocedure':
        return this.#function(kind, text, mayMiss)
      case 'regoper':
      case 'regoperator': {
        const [, name, operands] = /^([^(]*)(?:\((.*)\))?$/.exec(text) ?? [text, text]
        const types = operands?.split(',').map((t) => (/^\s*none\s*$/i.test(t) ? 0 : typeOid(this.#context, t.trim())))
        const found = operatorsNamed(this.#context, splitName(name)).find(
          (o) => types === undefined || (o.left === types[0] && o.right === types[1]),
        )
        if (found !== undefined || mayMiss) return found?.oid ?? 0
        throw new DbError('undefined_function', `operator does not exist: ${text}`)
      }
      case 'regcollation': {
        const name = text.replace(/^pg_catalog\./, '').replaceAll('"', '')
        return mayMiss ? (findCollation(names.catalog, name) ?? 0) : collationNamed(names.catalog, name)
      }
      case 'regconfig':
      case 'regdictionary':
        return searchObjectNamed(names, searchKinds[kind], splitName(text)).oid
    }
  }

  #function(kind: RegKind, text: string, mayMiss: boolean): number {
    const open = text.indexOf('(')
    const parts = splitName(open < 0 ? text : text.slice(0, open))
    const found = candidatesNamed(this.#context, parts)
    if (kind === 'regproc') {
      if (mayMiss && found.length !== 1) return 0
      if (found.length === 0) throw new DbError('undefined_function', `function "${text}" does not exist`)
      if (found.length > 1) throw new DbError('ambiguous_function', `more than one function named "${text}"`)
      return found[0].oid
    }
    const inside = open < 0 ? '' : text.slice(open + 1, text.lastIndexOf(')'))
    const types = inside.trim() === '' ? [] : inside.split(',').map((t) => typeOid(this.#context, t.trim()))
    const exact = found.find((f) => f.args.length === types.length && f.args.every((a, i) => a === types[i]))
    if (exact !== undefined || mayMiss) return exact?.oid ?? 0
    throw new DbError('undefined_function', `function "${text}" does not exist`)
  }

  display(kind: RegKind, oid: number, output?: TypeContext): string {
    if (output?.quotesAllIdentifiers) return withQuoting(output, () => this.display(kind, oid))
    this.#recordRead()
    const { names } = this.#session
    const context = this.#context
    switch (kind) {
      case 'regclass': {
        const relation = systemRelation(oid)?.descriptor ?? names.catalog.relation(oid)
        if (relation === undefined) return String(oid)
        const name = quoteIdentifier(relation.name)
        return relationVisible(names, relation)
          ? name
          : `${quoteIdentifier(schemaName(names, relation.schema))}.${name}`
      }
      case 'regtype':
        return known(() => names.catalog.type(oid) ?? context.types.types.type(oid))
          ? formatType(context, oid, -2)
          : String(oid)
      case 'regnamespace':
      case 'regrole': {
        const name = kind === 'regrole' ? names.catalog.role(oid)?.name : schemaName(names, oid)
        // The OID of a dropped object has no quotes, so that it reads back.
        return name === undefined || name === String(oid) ? String(oid) : quoteIdentifier(name)
      }
      case 'regproc':
      case 'regprocedure': {
        const row = functionRow(context, oid)
        if (row === undefined) return String(oid)
        const name = quoteIdentifier(row.name)
        // Qualified where the name alone would not find this one (regproc) or no overload of it at all (regprocedure).
        const found = candidatesNamed(context, [row.name])
        const plain = kind === 'regproc' ? found.length === 1 && found[0].oid === oid : found.some((f) => f.oid === oid)
        const schema = plain ? '' : `${quoteIdentifier(schemaName(names, schemaOfFunction(names.catalog, oid)))}.`
        return kind === 'regproc'
          ? `${schema}${name}`
          : `${schema}${name}(${row.args.map((t) => formatType(context, t, -2)).join(',')})`
      }
      case 'regoper':
      case 'regoperator': {
        const row = operatorRow(names.catalog, oid)
        if (row === undefined) return String(oid)
        const plain =
          isOperatorVisible(context, row) && (kind !== 'regoper' || operatorsNamed(context, [row.name]).length === 1)
        const schema = plain ? '' : `${quoteIdentifier(schemaName(names, schemaOfOperator(names.catalog, oid)))}.`
        if (kind === 'regoper') return schema + row.name
        return `${schema}${row.name}(${row.left === 0 ? 'NONE' : formatType(context, row.left, -2)},${formatType(context, row.right, -2)})`
      }
      case 'regcollation':
        return collationName(names.catalog, oid) === undefined ? String(oid) : `"${collationName(names.catalog, oid)}"`
      case 'regconfig':
      case 'regdictionary': {
        const object = searchObject(names.catalog, searchKinds[kind], oid)
        if (object === undefined) return String(oid)
        const name = quoteIdentifier(object.name)
        return isSearchObjectVisible(names, object)
          ? name
          : `${quoteIdentifier(schemaName(names, object.schema))}.${name}`
      }
    }
  }
}

const searchKinds = { regconfig: 'searchConfiguration', regdictionary: 'searchDictionary' } as const

function known(find: () => unknown): boolean {
  try {
    return find() !== undefined
  } catch {
    return false
  }
}

function typeOid(context: ReturnType<Planning['bindContext']>, text: string): number {
  return findType(context, splitName(text)) ?? typeWritten(context, text).type
}

/** Resolves a type name with its modifier, such as `numeric(5, 2)`. */
export function typeWritten(context: BindContext, text: string): { type: number; typmod: number } {
  // Both forms parse only if the text is a type name alone: a stray parenthesis fails the first, an alias or a list the second.
  const [raw] = parse(`SELECT NULL::${text}`)
  parse(`SELECT CAST(NULL AS ${text}\n)`)
  const cast = (raw.node as any).SelectStmt?.targetList?.[0].ResTarget.val.TypeCast
  if (cast === undefined) throw new DbError('syntax_error', `invalid type name "${text}"`)
  try {
    return resolveTypeName(context, cast.typeName)
  } catch (error) {
    if (error instanceof DbError) error.position = undefined
    throw error
  }
}

/** a.b."C d" as its parts; unquoted ones in lower case. */
export function splitName(text: string): string[] {
  if (!/[".]/.test(text)) return [truncateName(text.trim().toLowerCase())]
  const out: string[] = []
  for (const m of text.matchAll(/\s*(?:"((?:[^"]|"")*)"|([^".]+))\s*(?:\.|$)/g)) {
    out.push(m[1] !== undefined ? m[1].replaceAll('""', '"') : m[2].trim().toLowerCase())
  }
  return (out.length === 0 ? [text] : out).map(truncateName)
}
