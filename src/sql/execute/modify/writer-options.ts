/** A table's compiled indexes, checks and generated columns, as its writers take them (plan/modify/plan-modify.ts). */
import type { Value } from '../../types/type.ts'
import type { CompiledExclusion } from '../constraints/exclusion.ts'
import type { TableTriggers } from '../constraints/triggers.ts'
import type { Execution } from '../execution.ts'
import type { RowEval } from '../journal.ts'
import type { IndexAccess, TableAccess } from '../tables.ts'
import type { Expression } from '../vector/term.ts'
import type { IndexWriter } from './index-writer.ts'
import type { Inputs } from './write-inputs.ts'

export interface CompiledIndex {
  readonly access: IndexAccess
  /** One per key column; undefined for plain columns. */
  readonly exprs: readonly (RowEval | undefined)[]
  /** The expressions as error details show them. */
  readonly text: (column: number) => string
  readonly predicate: RowEval | undefined
  /** The key columns and the predicate, if they can be computed for a batch. */
  readonly vectors: { readonly columns: readonly Expression[]; readonly predicate: Expression | undefined } | undefined
  readonly needsRegisters: boolean
  readonly inputs: Inputs
  /** An expression or the predicate may be suspended, the first time that it is asked about a row. */
  readonly suspends: boolean
}

export interface CompiledCheck {
  /** It is the NOT NULL of a virtual column, whose name it has. */
  readonly isNotNull?: boolean
  readonly name: string
  readonly test: RowEval
  /** The same test, for a batch. */
  readonly expression: Expression
}

export interface GeneratedColumn {
  /** The attribute number. */
  readonly column: number
  readonly value: RowEval
  /** The same value, for a batch. */
  readonly expression: Expression
  readonly inputs: Inputs
}

export interface WriterOptions {
  readonly access: TableAccess
  /** Register of each column by attribute number − 1, for checks, generated columns and index expressions. */
  readonly registers: readonly number[]
  /** Register of `tableoid`, if an expression reads it. */
  readonly tableoid?: number
  readonly indexes: readonly CompiledIndex[]
  readonly unordered: readonly IndexWriter[]
  readonly exclusions: readonly CompiledExclusion[]
  readonly checks: readonly CompiledCheck[]
  /** The rows that a batch should have at least. Fewer if the statement's expressions are expensive. */
  readonly batchRows: number
  /** The rows are a publisher's, and may predate a NOT VALID constraint. */
  readonly isReplica?: boolean
  /** The table is published, and the rows are no copies of its own: each change gets a change record. */
  readonly isRecorded?: boolean
  /** Set if row security lets a write without locks change only some existing rows: the columns outside the key that decide. */
  readonly policyColumns?: readonly number[] | undefined
  readonly generated: readonly GeneratedColumn[]
  readonly triggers: TableTriggers | undefined
  /** Of a partition: whether a row belongs in it. */
  readonly belongs: ((x: Execution, values: readonly Value[]) => boolean) | undefined
  /** The attribute numbers that `belongs` reads, if a batch may test them: they are all that its keys consist of. */
  readonly partitionColumns?: readonly number[] | undefined
}
