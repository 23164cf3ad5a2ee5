/**
 * What the catalog stores of each object: plain data, one JSON value under one key, never changed in place.
 *
 *   key   u32 1 │ u32 database (0 = shared) │ u8 kind │ u32 oid │ u32 sub        value   JSON of the descriptor
 *
 * Expressions and views are bound queries (query.ts): they hold object ids, so renames leave them alone.
 *
 * Not here: look-ups (catalog.ts), the pg_catalog relations made from these.
 */
import type { LocaleVersions } from '../../io/index.ts'
import type { Expr, Query } from '../query.ts'
import type { SearchConfiguration, SearchDictionary } from '../types/type.ts'

export const kinds = [
  'database',
  'role',
  'schema',
  'relation',
  'type',
  'function',
  'comment',
  'setting',
  'extension',
  'trigger',
  'statistics',
  'eventDatabase',
  'publication',
  'collation',
  'searchConfiguration',
  'searchDictionary',
  'cast',
  'operator',
] as const
export type Kind = (typeof kinds)[number]

interface Named {
  readonly oid: number
  readonly name: string
  readonly owner: number
}

export interface DatabaseDescriptor extends Named {
  readonly kind: 'database'
  readonly isTemplate: boolean
  readonly allowConnections: boolean
  /** The default collation, with its name and provider as declared. Absent for C, and in databases of earlier releases. */
  readonly locale?: { readonly name: string; readonly provider: 'c' | 'i'; readonly collation: number }
  /** Sessions at one node, superusers apart; undefined: any number. */
  readonly connectionLimit?: number
  readonly acl?: readonly string[]
  /** The access lists that GRANT and REVOKE gave to built-in and extension functions in this database. */
  readonly builtinAcls?: readonly { readonly oid: number; readonly acl: readonly string[] }[]
}

/** Records the owner; see local/event-owners.ts. */
export interface EventDatabaseDescriptor extends Named {
  readonly kind: 'eventDatabase'
  /** The OID of the database whose local table last had it. A table of the same name elsewhere gets another. */
  readonly sqlDatabase?: number | undefined
  /** Its event count when its table left the local mode. No table has the later events. */
  readonly copiedEvents?: number | undefined
  /** Its last table had row security. */
  readonly rowSecurity?: true | undefined
}

export interface RoleDescriptor extends Named {
  readonly kind: 'role'
  readonly superuser: boolean
  readonly inherit: boolean
  readonly createRole: boolean
  readonly createDatabase: boolean
  readonly login: boolean
  readonly replication: boolean
  readonly bypassRls: boolean
  readonly connectionLimit: number
  /** A SCRAM verifier, as pg_authid.rolpassword. */
  readonly password: string | undefined
  readonly validUntil: string | undefined
  readonly memberOf: readonly number[]
  /** Those of `memberOf` that it was made a member of WITH ADMIN OPTION. */
  readonly adminOf?: readonly number[]
  readonly membershipOptions?: readonly MembershipGrant[]
  /** ALTER DEFAULT PRIVILEGES: of objects to come; schema 0 stands for all. */
  readonly defaultAcls?: readonly {
    readonly database: number
    readonly schema: number
    readonly kind: DefaultKind
    readonly acl: readonly string[]
  }[]
}

/** One grantor's grant of a membership, stored unless it is the only one and plain. During a restore it may precede the membership. */
export interface MembershipGrant {
  readonly role: number
  /** The bootstrap superuser if absent. */
  readonly grantor?: number
  /** Stored only if the membership has several grants. `adminOf` has their union. */
  readonly admin?: boolean
  /** If absent, the member's INHERIT attribute decides. */
  readonly inherit?: boolean
  /** True if absent. */
  readonly set?: boolean
}

/** Kinds of objects that ALTER DEFAULT PRIVILEGES is about. */
export type DefaultKind = 'relation' | 'sequence' | 'function' | 'schema' | 'type'

export interface SchemaDescriptor extends Named {
  readonly kind: 'schema'
  /** Who may do what, here and elsewhere: see privileges.ts. */
  readonly acl?: readonly string[]
}

export interface NotNullConstraint {
  readonly oid: number
  readonly name: string
  readonly noInherit?: boolean
}

export interface Column {
  /** Attribute number, from 1; never reused. */
  readonly number: number
  /** Its place among the table's columns, where that is not `number` (column-order.ts). */
  readonly position?: number
  readonly name: string
  readonly type: number
  readonly typmod: number
  /** No row has NULL. */
  readonly notNull: boolean
  /** Absent for a plain NOT NULL with the default name. Without `notNull` it is NOT VALID, and only new rows are checked. */
  readonly notNullConstraint?: NotNullConstraint
  /** The default name that a plain NOT NULL got in another table, or before a rename. */
  readonly notNullName?: string
  /**
   * Whether the table declared its NOT NULL besides inheriting it. It means nothing while no parent passes one on.
   * Absent if the column inherited it before the upgrade was finalized; readers then judge by the names.
   */
  readonly notNullLocal?: boolean
  readonly dropped: boolean
  readonly default?: Expr
  /** GENERATED ALWAYS AS (…). */
  readonly generated?: Expr
  /** Rows store NULL, and readers compute `generated` (plan/virtual-columns.ts). */
  readonly virtual?: true
  /** 'a' always, 'd' by default. */
  readonly identity?: 'a' | 'd'
  readonly identitySequence?: number
  readonly collation: number
  /** What rows older than the column hold, in text form; absent = NULL. */
  readonly missing?: string
  readonly statisticsTarget?: number
  readonly options?: readonly string[]
  readonly storage?: string
  /** From SET COMPRESSION; kept for pg_dump. */
  readonly compression?: string
  /** What was granted on the column alone. */
  readonly acl?: readonly string[]
  /** It is there since the table inherits it, and was not declared for the table itself. */
  readonly onlyInherited?: boolean
}

export type ForeignAction = 'a' | 'r' | 'c' | 'n' | 'd'

export interface Constraint {
  readonly oid: number
  readonly name: string
  /** Primary key, unique, check, foreign key, exclusion. */
  readonly type: 'p' | 'u' | 'c' | 'f' | 'x'
  readonly columns: readonly number[]
  readonly deferrable: boolean
  readonly deferred: boolean
  readonly validated: boolean
  /** Of a check or foreign key. Implies that it is not validated. */
  readonly notEnforced?: true
  /** Of a foreign key: its last column is a PERIOD. */
  readonly period?: true
  /** Primary, unique and exclusion: the index that enforces it. Foreign: the referenced unique index. */
  readonly index?: number
  readonly check?: Expr
  /** The partitioned table's constraint that it comes from. */
  readonly partOf?: number
  /** CHECK … NO INHERIT. */
  readonly noInherit?: boolean
  /** As of columns. */
  readonly onlyInherited?: boolean
  readonly foreign?: {
    readonly table: number
    readonly columns: readonly number[]
    readonly onUpdate: ForeignAction
    readonly onDelete: ForeignAction
    readonly match: 's' | 'f'
    /** SET NULL/DEFAULT (columns) of ON DELETE. */
    readonly setColumns?: readonly number[]
  }
}

/** What SET CONSTRAINTS puts off to the commit. */
export type Deferrable = Pick<Constraint, 'oid' | 'deferrable' | 'deferred'>

export interface IndexColumn {
  /** Attribute number of the table's column, or 0 for an expression. */
  readonly column: number
  readonly expr?: Expr
  /** What the index calls an expression. */
  readonly name?: string
  readonly type: number
  readonly typmod: number
  readonly descending: boolean
  readonly nullsFirst: boolean
  readonly opclass: number
  readonly collation: number
  /** Entry layouts: see index-layout.ts. */
  readonly byLength?: true
  readonly byLabels?: true
  readonly pivots?: string
  /** With `pivots`: the locale of a collation that is not built in. */
  readonly locale?: string
}

/** The states of an online index build (jobs/index-build.ts). */
export type IndexBuildState = 'queued' | 'delete-only' | 'write-only' | 'backfill' | 'filled' | 'dropping'

/** Whether writers remove entries from the index but add none. */
export function isDeleteOnly({ build }: IndexInfo): boolean {
  return build !== undefined && (build === 'queued' || build === 'delete-only' || build === 'dropping')
}

/**
 * The versions of the data that an index's keys or a table's partitioning depend on (locale-stamps.ts). `mixed`: nodes of several
 * versions may have written. Absent if nothing depends on them, and in releases up to 0.3.0.
 */
export type LocaleStamp = Partial<LocaleVersions> | 'mixed'

export interface IndexInfo {
  /** Set until an online build completes. Queries and constraints must not rely on the index meanwhile. */
  readonly build?: IndexBuildState
  readonly table: number
  readonly columns: readonly IndexColumn[]
  readonly include: readonly number[]
  readonly unique: boolean
  /** Of a DEFERRABLE UNIQUE constraint, and not `unique`: it may hold equal keys until the constraint is checked. */
  readonly deferrable?: boolean
  /** Of an exclusion constraint: by column, the operator that must not hold between two rows for all of them. */
  readonly exclusion?: readonly string[]
  /** The exclusion constraint was declared as a primary or unique key WITHOUT OVERLAPS. */
  readonly withoutOverlaps?: 'p' | 'u'
  readonly nullsNotDistinct: boolean
  readonly primary: boolean
  readonly predicate?: Expr
  readonly method: string
  /** Set on hash indexes that store hashes, and on spatial indexes. Without it both are B-trees. */
  readonly version?: 2
  /** Set by the build of an inverted index that has stored posting lists. */
  readonly postingLists?: true
  readonly builtWith?: LocaleStamp | undefined
  /** During REINDEX CONCURRENTLY: the index that this one replaces. */
  readonly copyOf?: number | undefined
  readonly constraint?: number
  /** CLUSTER ON and REPLICA IDENTITY USING INDEX have named it. */
  readonly clustered?: boolean
  readonly replicaIdentity?: boolean
  /** The partitioned table's index that it is a part of. */
  readonly partOf?: number
}

/** A policy of row-level security; see plan/row-security.ts. */
export interface Policy {
  readonly oid: number
  readonly name: string
  /** As pg_policy.polcmd: all, SELECT, INSERT, UPDATE, DELETE. */
  readonly command: '*' | 'r' | 'a' | 'w' | 'd'
  readonly permissive: boolean
  /** Empty: everybody. */
  readonly roles: readonly number[]
  /** Over the table's columns, as entry 0; they may have sub-queries. */
  readonly using?: Expr
  readonly check?: Expr
}

/** CREATE STATISTICS: what ANALYZE finds out of several columns together; see plan/cost/multicolumn-estimate.ts. */
export interface StatisticsObject extends Named {
  readonly schema: number
  /** As pg_statistic_ext.stxkind: dependencies, numbers of different values, most common ones. */
  readonly kinds: readonly ('d' | 'f' | 'm')[]
  /** Attribute numbers, ascending. */
  readonly columns: readonly number[]
  /** How many common values are kept; absent: as of the columns. */
  readonly target?: number
}

/** What becomes of a statement that changes a relation; see bind/rewrite.ts. */
export interface Rule {
  readonly oid: number
  readonly name: string
  readonly event: 'insert' | 'update' | 'delete'
  readonly instead: boolean
  /** As of triggers. */
  readonly enabled: 'O' | 'D' | 'R' | 'A'
  /** Entry 0 is OLD, entry 1 NEW; its condition is the rule's, and the sub-queries after them are what is to be done. */
  readonly query: Query
}

export interface SequenceInfo {
  readonly type: number
  readonly start: string
  /** What its present storage begins with, after a RESTART. */
  readonly restart?: string
  readonly increment: string
  readonly min: string
  readonly max: string
  readonly cache: string
  readonly cycle: boolean
  readonly ownedTable?: number
  readonly ownedColumn?: number
  /** Belongs to an identity column, rather than to a serial one. */
  readonly identity?: boolean
}

/** How a partitioned table divides its rows; see partitions.ts. */
export interface Partitioning {
  readonly strategy: 'list' | 'range' | 'hash'
  /** Attribute numbers of the key; 0 stands for an expression, the next one of `exprs`. */
  readonly columns: readonly number[]
  readonly exprs?: readonly Expr[]
  /** The collation of each key part. Absent in tables of release 0.0.1, which are partitioned in code point order. */
  readonly collations?: readonly number[]
  readonly builtWith?: LocaleStamp | undefined
  /** Its partitions, in the order in which they came. */
  readonly parts: readonly number[]
}

/** Which rows of its parent a partition takes. Values are in text form. */
export type PartitionBound =
  | { readonly kind: 'default' }
  | { readonly kind: 'list'; readonly values: readonly (string | null)[] }
  | { readonly kind: 'range'; readonly from: readonly RangeEnd[]; readonly to: readonly RangeEnd[] }
  | { readonly kind: 'hash'; readonly modulus: number; readonly remainder: number }
/** MINVALUE is -1, MAXVALUE 1. */
export type RangeEnd = string | -1 | 1

/** The rows are ordered by time. The times here are microseconds since 2000, and only rise until TRUNCATE. */
export interface TimeSeries {
  /** The attribute number of the time column. */
  readonly column: number
  /** Earlier rows are in dropped chunks: they are invisible, and cannot be written. */
  readonly droppedBefore?: number
  /** Earlier rows have no index entries either, so nodes may discard them. At most `droppedBefore`. */
  readonly unindexedBefore?: number
  /** Of a continuous view: buckets that start earlier have lost their source rows, and are never recomputed. */
  readonly finalBefore?: number
}

export interface RelationDescriptor extends Named {
  readonly kind: 'relation'
  readonly schema: number
  readonly relkind: 'r' | 'v' | 'm' | 'S' | 'i' | 'c'
  readonly persistence: 'p' | 't' | 'u'
  readonly columns: readonly Column[]
  /** First four bytes of its keys; tables, indexes, sequences and materialized views. */
  readonly storage: number
  /** Row layouts by id: the attribute numbers they hold. The last is current. */
  readonly layouts: readonly (readonly number[])[]
  readonly constraints: readonly Constraint[]
  readonly indexes: readonly number[]
  /** Absent where there are none. */
  readonly triggers?: readonly number[]
  /** ALTER TABLE … DISABLE TRIGGER ALL: writes to the table skip foreign keys from it and to it. */
  readonly foreignKeysDisabled?: boolean
  /** The OIDs of those constraints. Earlier releases listed none, which means all. */
  readonly disabledKeys?: readonly number[]
  /** Its rows are those of its partitions: it has none itself. */
  readonly partitioning?: Partitioning
  /** Of a partition: it has the parent's columns, by the same numbers. */
  readonly partitionOf?: {
    readonly parent: number
    readonly bound: PartitionBound
    /** The inherited row triggers that are enabled differently than in the parent. */
    readonly triggerStates?: readonly TriggerState[]
  }
  /** Tables that it inherits from, in their order, and those that inherit from it, by their ids; see inheritance.ts. */
  readonly parents?: readonly number[]
  readonly heirs?: readonly number[]
  readonly rowType: number
  /** Of a typed table: the composite type whose attributes its columns are. */
  readonly ofType?: number
  readonly index?: IndexInfo
  readonly sequence?: SequenceInfo
  readonly view?: Query
  /** A materialized view that was made or refreshed WITH NO DATA: it cannot be read. */
  readonly unpopulated?: boolean
  /** A continuous view's name in the event database, when the usual one is taken; or a local table's event database, if it has another name. */
  readonly eventView?: string
  /** A stream table's name among the peers. It stays when the table's database is renamed. */
  readonly streamName?: string
  /** The storage id of a stream table's row versions. */
  readonly versionStorage?: number
  /** Set while a job copies the rows to these storages of another mode. The table takes no writes meanwhile. */
  readonly modeChange?: { readonly job: number; readonly storages: readonly number[] }
  /** The storage replaced by the last TRUNCATE, or by a rewrite that PostgreSQL needs too. Older snapshots see no rows. */
  readonly emptiedStorage?: number
  /** Storages that other rebuilds replaced, oldest first. Nodes keep them while an older snapshot may read them. */
  readonly replacedStorages?: readonly number[]
  readonly timeSeries?: TimeSeries
  readonly options?: readonly string[]
  /** Replication mode and its parameters, from WITH (…). */
  readonly acl?: readonly string[]
  /** Policies say which rows others than the owner see and write; with `forceRowSecurity` the owner, too. */
  readonly rowSecurity?: boolean
  readonly forceRowSecurity?: boolean
  readonly policies?: readonly Policy[]
  readonly statisticsObjects?: readonly StatisticsObject[]
  /** By name, as they apply. */
  readonly rules?: readonly Rule[]
  readonly replicaIdentity?: string
  /** Session that owns a temporary relation. */
  readonly session?: number
  /** What becomes of a temporary table's rows, or of itself, when a transaction commits. */
  readonly onCommit?: 'delete' | 'drop'
}

export interface TypeDescriptor extends Named {
  readonly kind: 'type'
  readonly schema: number
  readonly form: 'enum' | 'domain' | 'composite' | 'array' | 'range' | 'multirange'
  readonly acl?: readonly string[]
  readonly array: number
  readonly labels?: readonly {
    readonly oid: number
    readonly label: string
    readonly order: number
    /** The text in rows, if it differs from the label. */
    readonly stored?: string
  }[]
  readonly base?: number
  /** Of a domain that declares one. */
  readonly collation?: number
  readonly typmod?: number
  readonly notNull?: boolean
  /** Set if a domain's NOT NULL was given a name or a comment. */
  readonly notNullConstraint?: NotNullConstraint
  readonly default?: Expr
  readonly checks?: readonly {
    readonly oid: number
    readonly name: string
    readonly check: Expr
    readonly validated: boolean
  }[]
  readonly relation?: number
  readonly element?: number
  /** Of a range: the type of its bounds, and that of several such ranges. */
  readonly subtype?: number
  readonly multirange?: number
  /** Of a multirange. */
  readonly range?: number
}

export interface FunctionDescriptor extends Named {
  readonly kind: 'function'
  readonly schema: number
  readonly prokind: 'f' | 'p' | 'a'
  /** Never stored: in the copy for one call, the ICU collation that its parameters take from the arguments. */
  readonly inputCollation?: number
  readonly language: string
  readonly args: readonly {
    readonly name: string
    readonly type: number
    readonly mode: 'i' | 'o' | 'b' | 'v' | 't'
    readonly default?: Expr
  }[]
  readonly result: number
  readonly returnsSet: boolean
  readonly strict: boolean
  readonly volatility: 'i' | 's' | 'v'
  /** Its text; '' when it is SQL that was bound. */
  readonly body: string
  readonly sqlBody?: SqlBody
  /** Runs with its owner's rights. */
  readonly securityDefiner: boolean
  readonly acl?: readonly string[]
  readonly parallel: string
  readonly cost?: number
  readonly rows?: number
  readonly settings?: readonly string[]
  /** Aggregates: state function and type, final function, initial value. */
  readonly aggregate?: {
    readonly step: number
    readonly state: number
    readonly final: number
    readonly initial: string | undefined
  }
}

/** RETURN expression, which is a query of one value, or BEGIN ATOMIC … END. */
export interface SqlBody {
  readonly expression: boolean
  readonly statements: readonly Query[]
}

/** The arguments that a call gives values for, CALL's OUT ones apart: they are $1, $2, … */
export function inputsOf({ args }: Pick<FunctionDescriptor, 'args'>): FunctionDescriptor['args'] {
  return args.filter((a) => a.mode !== 'o' && a.mode !== 't')
}

/** Whether a function came with a range type, and goes with it. */
export function isConstructor({ language, prokind }: FunctionDescriptor): boolean {
  return language === 'internal' && prokind === 'f'
}

export interface CommentDescriptor {
  readonly kind: 'comment'
  readonly oid: number
  /** Column number, else 0. */
  readonly sub: number
  /** The catalog the object is of, as pg_description.classoid. */
  readonly classOid: number
  readonly text: string
}

/** The `oid` of the setting descriptor of ALTER SYSTEM. No role has it. */
export const systemSettingsOid = 1

export interface SettingDescriptor {
  readonly kind: 'setting'
  /** Role, or 0. */
  readonly oid: number
  /** Database, or 0. */
  readonly database: number
  readonly values: readonly string[]
}

export interface ExtensionDescriptor extends Named {
  readonly kind: 'extension'
  readonly schema: number
  readonly version: string
  /** The stored relations and functions that came with it. Some may have been dropped since. */
  readonly members?: readonly number[]
}

export interface CollationDescriptor extends Named {
  readonly kind: 'collation'
  readonly schema: number
  /** libc or ICU, as declared. ICU supplies the order of both. */
  readonly provider: 'c' | 'i'
  readonly locale: string
  /** Texts that ICU compares as equal are equal. */
  readonly nondeterministic?: true
}

/** The letters are those of pg_cast. */
export interface CastDescriptor {
  readonly kind: 'cast'
  readonly oid: number
  readonly sourceType: number
  readonly targetType: number
  /** 0 unless the method is 'f'. */
  readonly func: number
  readonly context: 'i' | 'a' | 'e'
  readonly method: 'f' | 'i' | 'b'
}

export interface OperatorDescriptor extends Named {
  readonly kind: 'operator'
  readonly schema: number
  /** 0 for a prefix operator. */
  readonly leftType: number
  readonly rightType: number
  readonly result: number
  readonly func: number
  /** The remaining fields are planner hints, which only pg_operator reads. These two may name operators that do not exist yet. */
  readonly commutator?: OperatorName | undefined
  readonly negator?: OperatorName | undefined
  readonly restrictEstimator: number
  readonly joinEstimator: number
  readonly hashes: boolean
  readonly merges: boolean
}

export interface OperatorName {
  readonly schema: number
  readonly name: string
}

export interface SearchConfigurationDescriptor extends Named, SearchConfiguration {
  readonly kind: 'searchConfiguration'
  readonly schema: number
}

export interface SearchDictionaryDescriptor extends Named, SearchDictionary {
  readonly kind: 'searchDictionary'
  readonly schema: number
}

export type SearchDescriptor = SearchConfigurationDescriptor | SearchDictionaryDescriptor

export const publicationActions = ['insert', 'update', 'delete', 'truncate'] as const
export type PublicationAction = (typeof publicationActions)[number]

export interface PublishedTable {
  /** Of its row in pg_publication_rel. */
  readonly oid: number
  readonly table: number
  /** Attribute numbers, ascending; absent for all columns. */
  readonly columns?: readonly number[]
  /** The row filter, over the table as entry 0. */
  readonly where?: Expr
}

/** Its lists may name dropped objects; see publications.ts. */
export interface PublicationDescriptor extends Named {
  readonly kind: 'publication'
  readonly allTables: boolean
  readonly tables: readonly PublishedTable[]
  readonly schemas: readonly { readonly oid: number; readonly schema: number }[]
  readonly actions: readonly PublicationAction[]
  /** publish_via_partition_root. */
  readonly viaRoot: boolean
}

export interface TriggerDescriptor extends Named {
  readonly kind: 'trigger'
  readonly table: number
  readonly timing: 'before' | 'after' | 'instead'
  readonly events: readonly ('insert' | 'update' | 'delete' | 'truncate')[]
  readonly perRow: boolean
  readonly func: number
  readonly args: readonly string[]
  readonly columns: readonly number[]
  /** OLD is entry 0, NEW entry 1. */
  readonly when?: Expr
  /** Names of transition tables. */
  readonly oldTable?: string
  readonly newTable?: string
  /** As pg_trigger.tgenabled: 'O' yes, 'D' no, 'R' on replicas, 'A' always. */
  readonly enabled: 'O' | 'D' | 'R' | 'A'
  /** Of a constraint trigger. */
  readonly deferral?: { readonly deferrable: boolean; readonly deferred: boolean; readonly from: number }
}

export interface ColumnStatistics {
  readonly nullFraction: number
  readonly averageWidth: number
  /** As pg_statistic.stadistinct: > 0 a count, < 0 a share of the rows. */
  readonly distinct: number
  readonly commonValues: readonly string[]
  readonly commonFrequencies: readonly number[]
  readonly histogram: readonly string[]
  readonly correlation: number
  readonly elements?: ElementStatistics | undefined
}

/** The most common elements of a column of containers (elements.ts), with the fraction of rows that have each. */
export interface ElementStatistics {
  readonly values: readonly string[]
  readonly frequencies: readonly number[]
  /** Of a typical element that is not listed. */
  readonly rareFrequency: number
}

/** What was found for a statistics object. */
export interface JointStatistics {
  /** The statistics object's. */
  readonly oid: number
  readonly columns: readonly number[]
  readonly distinct?: readonly { readonly columns: readonly number[]; readonly count: number }[]
  /** The share of rows in which the values of some columns say that of another. */
  readonly dependencies?: readonly { readonly from: readonly number[]; readonly to: number; readonly degree: number }[]
  /** With their share of the rows, and what it would be if the columns had nothing to do with each other. */
  readonly common?: readonly {
    readonly values: readonly (string | null)[]
    readonly frequency: number
    readonly baseFrequency: number
  }[]
}

export interface StatisticsDescriptor {
  readonly kind: 'statistics'
  readonly oid: number
  readonly rows: number
  readonly bytes: number
  readonly columns: Readonly<Record<number, ColumnStatistics>>
  readonly joint?: readonly JointStatistics[]
  /** Of the expressions of indexes, by `exprKey`. */
  readonly expressions?: Readonly<Record<string, ColumnStatistics>> | undefined
}

export type Descriptor =
  | DatabaseDescriptor
  | EventDatabaseDescriptor
  | RoleDescriptor
  | SchemaDescriptor
  | RelationDescriptor
  | TypeDescriptor
  | FunctionDescriptor
  | CommentDescriptor
  | SettingDescriptor
  | ExtensionDescriptor
  | TriggerDescriptor
  | StatisticsDescriptor
  | PublicationDescriptor
  | CollationDescriptor
  | CastDescriptor
  | OperatorDescriptor
  | SearchDescriptor

/** Returns the storage ids that a relation owns, apart from those of its indexes. */
export function storagesOf({ storage, versionStorage, modeChange }: RelationDescriptor): number[] {
  return [storage, versionStorage ?? [], modeChange?.storages ?? []].flat()
}

export interface TriggerState {
  /** The OID of its `pg_trigger` row. */
  readonly oid: number
  readonly trigger: number
  readonly enabled: TriggerDescriptor['enabled']
}
