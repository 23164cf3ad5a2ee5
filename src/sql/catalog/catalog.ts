/**
 * The catalog in memory: an immutable snapshot of every descriptor of one database and the shared ones.
 *
 * A transaction that changes objects works on its own copy (`edit`), written to the store under its locks; when it
 * commits, its changes are laid over whatever is current by then. Caches hang on descriptors by identity: one that is
 * the same object means the same.
 *
 *   committed snapshot ──edit──► the transaction's own ──commit──► next committed snapshot
 *
 * Not here: names and search path (names.ts), storing (catalog-store.ts), pg_catalog (system/).
 */

import { DbError, getOrInsert } from '../../base/index.ts'
import { firstUserOid } from '../types/oids.ts'
import { changesShape, definitionKinds, rowTypesOf, withDerivedParts } from './derived-parts.ts'
import { byMention, byName, byQualifiedName, bySchema, type Index } from './descriptor-indexes.ts'
import { DescriptorMap, type Identity, type Test } from './descriptor-map.ts'
import type {
  CollationDescriptor,
  CommentDescriptor,
  DatabaseDescriptor,
  Descriptor,
  EventDatabaseDescriptor,
  ExtensionDescriptor,
  FunctionDescriptor,
  Kind,
  PublicationDescriptor,
  RelationDescriptor,
  RoleDescriptor,
  SchemaDescriptor,
  SearchConfigurationDescriptor,
  SearchDescriptor,
  SearchDictionaryDescriptor,
  SettingDescriptor,
  StatisticsDescriptor,
  StatisticsObject,
  TriggerDescriptor,
  TypeDescriptor,
} from './descriptors.ts'
import { kinds } from './descriptors.ts'

export interface Change {
  readonly kind: Kind
  readonly oid: number
  readonly sub: number
  /** Undefined: dropped. */
  readonly descriptor: Descriptor | undefined
}

/** A statistics object with the table that lists it. */
export interface TableStatistics {
  readonly table: RelationDescriptor
  readonly object: StatisticsObject
}

/** Objects by kind and id; comments and settings by "oid.sub". */
function identity(kind: Kind, oid: number, sub: number): Identity {
  return kind === 'comment' || kind === 'setting' ? `${oid}.${sub}` : oid
}

const isAny: Test = () => true
const isSystem: Test = (d) => d.oid < firstUserOid
/** The tests of `relationsWhere`, each restricted to users' relations. */
const userTests = new WeakMap<Test, Test>()
const isNondeterministic: Test = (d) => d.kind === 'collation' && d.nondeterministic === true

/** Row and array types come and go with tables, and matter only to the statements that name the table. */
const isValueType: Test = (d) => d.kind === 'type' && d.form !== 'composite' && d.form !== 'array'
const isLastingSchema: Test = (d) => d.kind === 'schema' && !d.name.startsWith('pg_temp_')
const hasStatisticsObjects = (r: RelationDescriptor): boolean => r.statisticsObjects !== undefined

export type DescriptorOf<K extends Kind> = Extract<Descriptor, { kind: K }>

/** Omits the copies of system relations (`systemGrants`). */
function listed<K extends Kind>(kind: K, found: Descriptor[]): DescriptorOf<K>[] {
  return (kind === 'relation' ? found.filter((d) => !isSystem(d)) : found) as DescriptorOf<K>[]
}

export class Catalog {
  /** Grows with every change; equal versions mean equal catalogs. */
  readonly version: number
  readonly databaseOid: number
  /** Identifies the snapshots that descend from one empty catalog. */
  readonly lineage: object
  /** A new object after each definition or change of an enum. */
  readonly enumVersion: object | undefined
  /** A new object after each change to the fields of a composite type, or of a row type that other objects use. */
  #rowTypeVersion: object | undefined
  readonly #tables: Readonly<Record<Kind, DescriptorMap>>

  constructor(
    databaseOid: number,
    version: number,
    tables: Readonly<Record<Kind, DescriptorMap>>,
    lineage: object = {},
    enumVersion?: object,
  ) {
    this.lineage = lineage
    this.enumVersion = enumVersion
    this.databaseOid = databaseOid
    this.version = version
    this.#tables = tables
  }

  static empty(databaseOid: number): Catalog {
    const tables = Object.fromEntries(kinds.map((kind) => [kind, DescriptorMap.empty])) as Record<Kind, DescriptorMap>
    return new Catalog(databaseOid, 1, tables)
  }

  /** Returns the next snapshot, with the changes and the derived parts that follow from them. It shares the rest. */
  with(changes: Iterable<Change>): Catalog {
    const list = [...changes]
    const next = this.#replaced(list, this.version + 1)
    const usersOf = (oids: number[]): Descriptor[] => definitionKinds.flatMap((kind) => next.mentioning(kind, oids))
    const affected = new Set<Descriptor>()
    for (const { kind, oid } of list) {
      const after = definitionKinds.some((one) => one === kind) ? next.descriptor(kind, oid, 0) : undefined
      if (after === undefined) continue
      affected.add(after)
      const before = this.descriptor(kind, oid, 0)
      if (before === undefined || !changesShape(before, after)) continue
      const ofType = after.kind === 'relation' ? usersOf(rowTypesOf(next, after)) : []
      for (const user of [...usersOf([oid]), ...ofType]) affected.add(user)
      // The relation, its row type and the array type always mention the row type.
      if (ofType.length > 3 || (after.kind === 'relation' && after.relkind === 'c')) next.#rowTypeVersion = {}
    }
    const derived = [...affected].flatMap((stored) => {
      const descriptor = withDerivedParts(next, stored)
      return descriptor === stored ? [] : { kind: stored.kind, oid: stored.oid, sub: 0, descriptor }
    })
    return derived.length === 0 ? next : next.#replaced(derived, next.version)
  }

  #replaced(changes: readonly Change[], version: number): Catalog {
    const byKind = new Map<Kind, [Identity, Descriptor | undefined][]>()
    for (const change of changes) {
      const entry: [Identity, Descriptor | undefined] = [
        identity(change.kind, change.oid, change.sub),
        change.descriptor,
      ]
      getOrInsert(byKind, change.kind, () => []).push(entry)
    }
    const tables: Record<Kind, DescriptorMap> = { ...this.#tables }
    for (const [kind, list] of byKind) tables[kind] = tables[kind].with(list)
    const hasEnum = byKind.get('type')?.some(([id, next]) => {
      const d = next ?? this.#tables.type.get(id)
      return d?.kind === 'type' && d.form === 'enum'
    })
    const next = new Catalog(this.databaseOid, version, tables, this.lineage, hasEnum ? {} : this.enumVersion)
    next.#rowTypeVersion = this.#rowTypeVersion
    return next
  }

  /** Whether keeping this snapshot beside the other takes a bounded amount of memory. */
  sharesStorage(other: Catalog): boolean {
    return kinds.every((kind) => this.#tables[kind].sharesStorage(other.#tables[kind]))
  }

  /** What makes this snapshot of an earlier one. */
  *changesSince(earlier: Catalog): Iterable<Change> {
    for (const kind of kinds)
      for (const id of this.#tables[kind].differences(earlier.#tables[kind])) {
        const [oid, sub = 0] = String(id).split('.').map(Number)
        yield { kind, oid, sub, descriptor: this.#tables[kind].get(id) }
      }
  }

  /** Whether the other snapshot has the same user functions, extensions and collations, enums and domains, under the same names. */
  sameRoutines(other: Catalog): boolean {
    const { function: functions, extension } = other.#tables
    return (
      this.#tables.function === functions &&
      this.#tables.extension === extension &&
      this.#tables.cast === other.#tables.cast &&
      this.#tables.operator === other.#tables.operator &&
      this.#tables.collation === other.#tables.collation &&
      this.#tables.searchConfiguration === other.#tables.searchConfiguration &&
      this.#tables.searchDictionary === other.#tables.searchDictionary &&
      this.#rowTypeVersion === other.#rowTypeVersion &&
      this.#sameValueTypes(other) &&
      !this.#hasRenamed('schema', other) &&
      // The search path may contain "$user".
      !this.#hasRenamed('role', other)
    )
  }

  #hasRenamed(kind: 'schema' | 'role', other: Catalog): boolean {
    return this.#tables[kind].differences(other.#tables[kind]).some((oid) => {
      const [own, theirs] = [this[kind](Number(oid)), other[kind](Number(oid))]
      return own !== undefined && theirs !== undefined && own.name !== theirs.name
    })
  }

  /** Whether roles and schemas are as they were in the other snapshot: what a role may do depends on them. */
  sameRoles(other: Catalog): boolean {
    const { role, schema } = this.#tables
    if (role !== other.#tables.role || this.builtinAcls() !== other.builtinAcls()) return false
    // The owner is a member of pg_database_owner.
    if (this.database(this.databaseOid)?.owner !== other.database(this.databaseOid)?.owner) return false
    const [grants, otherGrants] = [this.systemGrants(), other.systemGrants()]
    if (grants.length !== otherGrants.length || grants.some((r, i) => r !== otherGrants[i])) return false
    return schema.differences(other.#tables.schema, isLastingSchema).length === 0
  }

  #sameValueTypes(other: Catalog): boolean {
    const [own, theirs] = [this.#tables.type, other.#tables.type]
    return own
      .differences(theirs, isValueType)
      .every((id) => JSON.stringify(own.get(id)) === JSON.stringify(theirs.get(id)))
  }

  count(kind: Kind): number {
    return this.#tables[kind].size
  }
  /** A full scan. Work on single objects uses `find`, `inSchema` or `mentioning`. */
  all<K extends Kind>(kind: K): DescriptorOf<K>[] {
    return listed(kind, this.#tables[kind].values())
  }
  /** Returns the objects that have any of the keys in an index, in creation order. */
  find<K extends Kind>(kind: K, index: Index, keys: Iterable<string | number>): DescriptorOf<K>[] {
    return listed(kind, this.#tables[kind].find(index, keys))
  }
  inSchema<K extends Kind>(kind: K, ...schemas: number[]): DescriptorOf<K>[] {
    return this.find(kind, bySchema, schemas)
  }
  /** Returns a superset of the objects that have, contain or refer to any of the OIDs. A built-in OID takes a full scan. */
  mentioning<K extends Kind>(kind: K, oids: number | Iterable<number>): DescriptorOf<K>[] {
    const keys = typeof oids === 'number' ? [oids] : [...oids]
    return keys.some((oid) => oid !== 0 && oid < firstUserOid) ? this.all(kind) : this.find(kind, byMention, keys)
  }

  databases(): Iterable<DatabaseDescriptor> {
    return this.#tables.database.values() as Iterable<DatabaseDescriptor>
  }
  eventDatabases(): Iterable<EventDatabaseDescriptor> {
    return this.#tables.eventDatabase.values() as Iterable<EventDatabaseDescriptor>
  }
  eventDatabaseNamed(name: string): EventDatabaseDescriptor | undefined {
    return this.#tables.eventDatabase.named(name) as EventDatabaseDescriptor | undefined
  }
  roles(): Iterable<RoleDescriptor> {
    return this.#tables.role.values() as Iterable<RoleDescriptor>
  }
  schemas(): Iterable<SchemaDescriptor> {
    return this.#tables.schema.values() as Iterable<SchemaDescriptor>
  }
  relations(): Iterable<RelationDescriptor> {
    return this.all('relation')
  }
  /** Copies of system relations, stored for the access lists that GRANT and REVOKE gave them. Not among `relations`. */
  systemGrants(): readonly RelationDescriptor[] {
    return this.#tables.relation.where(isSystem) as readonly RelationDescriptor[]
  }
  builtinAcls(): DatabaseDescriptor['builtinAcls'] {
    return this.database(this.databaseOid)?.builtinAcls
  }
  /** Returns the descriptor that holds a relation's access lists. */
  withGrants(relation: RelationDescriptor): RelationDescriptor {
    return isSystem(relation) ? (this.relation(relation.oid) ?? relation) : relation
  }
  /** Filters `relations`. The test becomes a partial index, so it must be a constant of its module. */
  relationsWhere(test: (r: RelationDescriptor) => boolean): readonly RelationDescriptor[] {
    const isListed = getOrInsert(userTests, test as Test, () => (d) => !isSystem(d) && (test as Test)(d))
    return this.#tables.relation.where(isListed) as readonly RelationDescriptor[]
  }
  types(): Iterable<TypeDescriptor> {
    return this.#tables.type.values() as Iterable<TypeDescriptor>
  }
  functions(): Iterable<FunctionDescriptor> {
    return this.#tables.function.values() as Iterable<FunctionDescriptor>
  }
  comments(): Iterable<CommentDescriptor> {
    return this.#tables.comment.values() as Iterable<CommentDescriptor>
  }
  settings(): Iterable<SettingDescriptor> {
    return this.#tables.setting.values() as Iterable<SettingDescriptor>
  }
  extensions(): Iterable<ExtensionDescriptor> {
    return this.#tables.extension.where(isAny) as Iterable<ExtensionDescriptor>
  }
  collations(): Iterable<CollationDescriptor> {
    return this.#tables.collation.values() as Iterable<CollationDescriptor>
  }
  get hasNondeterministicCollation(): boolean {
    return this.#tables.collation.where(isNondeterministic).length > 0
  }
  collation(oid: number): CollationDescriptor | undefined {
    return this.#tables.collation.get(oid) as CollationDescriptor | undefined
  }
  operator(oid: number): DescriptorOf<'operator'> | undefined {
    return this.#tables.operator.get(oid) as DescriptorOf<'operator'> | undefined
  }
  /** Configurations precede dictionaries, which they may use. */
  searchObjects(): SearchDescriptor[] {
    return [
      ...this.#tables.searchConfiguration.values(),
      ...this.#tables.searchDictionary.values(),
    ] as SearchDescriptor[]
  }
  searchObjectNamed(kind: SearchDescriptor['kind'], schema: number, name: string): SearchDescriptor | undefined {
    return this.#tables[kind].named(`${schema}.${name}`) as SearchDescriptor | undefined
  }
  searchConfiguration(oid: number): SearchConfigurationDescriptor | undefined {
    return this.#tables.searchConfiguration.get(oid) as SearchConfigurationDescriptor | undefined
  }
  searchDictionary(oid: number): SearchDictionaryDescriptor | undefined {
    return this.#tables.searchDictionary.get(oid) as SearchDictionaryDescriptor | undefined
  }
  samePublications(other: Catalog): boolean {
    return this.#tables.publication === other.#tables.publication
  }
  publications(): Iterable<PublicationDescriptor> {
    return this.#tables.publication.values() as Iterable<PublicationDescriptor>
  }
  publicationNamed(name: string): PublicationDescriptor | undefined {
    return this.#tables.publication.named(name) as PublicationDescriptor | undefined
  }
  triggers(): Iterable<TriggerDescriptor> {
    return this.#tables.trigger.values() as Iterable<TriggerDescriptor>
  }

  descriptor(kind: Kind, oid: number, sub: number): Descriptor | undefined {
    return this.#tables[kind].get(identity(kind, oid, sub))
  }
  relation(oid: number): RelationDescriptor | undefined {
    return this.#tables.relation.get(oid) as RelationDescriptor | undefined
  }
  /** A relation that must be there: an object id taken from another descriptor. */
  relationOf(oid: number): RelationDescriptor {
    const relation = this.relation(oid)
    if (relation === undefined) throw new DbError('undefined_table', `relation with OID ${oid} does not exist`)
    return relation
  }
  schema(oid: number): SchemaDescriptor | undefined {
    return this.#tables.schema.get(oid) as SchemaDescriptor | undefined
  }
  type(oid: number): TypeDescriptor | undefined {
    return this.#tables.type.get(oid) as TypeDescriptor | undefined
  }
  function(oid: number): FunctionDescriptor | undefined {
    return this.#tables.function.get(oid) as FunctionDescriptor | undefined
  }
  role(oid: number): RoleDescriptor | undefined {
    return this.#tables.role.get(oid) as RoleDescriptor | undefined
  }
  database(oid: number): DatabaseDescriptor | undefined {
    return this.#tables.database.get(oid) as DatabaseDescriptor | undefined
  }
  trigger(oid: number): TriggerDescriptor | undefined {
    return this.#tables.trigger.get(oid) as TriggerDescriptor | undefined
  }
  extension(oid: number): ExtensionDescriptor | undefined {
    return this.#tables.extension.get(oid) as ExtensionDescriptor | undefined
  }
  comment(oid: number, sub = 0): CommentDescriptor | undefined {
    return this.#tables.comment.get(`${oid}.${sub}`) as CommentDescriptor | undefined
  }
  /** What a role's sessions in a database begin with; 0 stands for all of them. */
  setting(role: number, database: number): SettingDescriptor | undefined {
    return this.#tables.setting.get(`${role}.${database}`) as SettingDescriptor | undefined
  }
  statistics(relation: number): StatisticsDescriptor | undefined {
    return this.#tables.statistics.get(relation) as StatisticsDescriptor | undefined
  }

  *statisticsObjects(): Iterable<TableStatistics> {
    for (const table of this.relationsWhere(hasStatisticsObjects))
      for (const object of table.statisticsObjects ?? []) yield { table, object }
  }

  relationNamed(schema: number, name: string): RelationDescriptor | undefined {
    return this.#tables.relation.named(`${schema}.${name}`) as RelationDescriptor | undefined
  }
  typeNamed(schema: number, name: string): TypeDescriptor | undefined {
    return this.#tables.type.named(`${schema}.${name}`) as TypeDescriptor | undefined
  }
  schemaNamed(name: string): SchemaDescriptor | undefined {
    return this.#tables.schema.named(name) as SchemaDescriptor | undefined
  }
  roleNamed(name: string): RoleDescriptor | undefined {
    return this.#tables.role.named(name) as RoleDescriptor | undefined
  }
  databaseNamed(name: string): DatabaseDescriptor | undefined {
    return this.#tables.database.named(name) as DatabaseDescriptor | undefined
  }
  extensionNamed(name: string): ExtensionDescriptor | undefined {
    return this.#tables.extension.named(name) as ExtensionDescriptor | undefined
  }
  functionsNamed(name: string, schema?: number): readonly FunctionDescriptor[] {
    if (schema === undefined) return this.find('function', byName, [name])
    return this.find('function', byQualifiedName, [`${schema}.${name}`])
  }
  /** By name, as they fire. */
  triggersOf(table: number): TriggerDescriptor[] {
    const triggers = (this.relation(table)?.triggers ?? []).map((oid) => this.trigger(oid)!)
    return triggers.sort((a, b) => (a.name < b.name ? -1 : 1))
  }
}
