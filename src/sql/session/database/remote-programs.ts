/**
 * Runs the filters and partial aggregates of scans. An error is never raised here. The scan returns the row, so that the gateway
 * decides whether the error counts.
 */

import { DbError } from '../../../base/index.ts'
import { OutOfLine } from '../../../encoding/index.ts'
import type { RowGatherer, RowProgram } from '../../../transaction/index.ts'
import { ParameterTypes } from '../../bind/context.ts'
import { relationEntry } from '../../bind/from.ts'
import { emptyQuery } from '../../bind/select.ts'
import type { AggregateCall } from '../../execute/aggregate/calls.ts'
import { type Eval, Execution } from '../../execute/execution.ts'
import { keyPart } from '../../execute/operators/distinct.ts'
import { isIncomplete } from '../../execute/scan/assembling-cursor.ts'
import { RowDecoder } from '../../execute/scan/decoder.ts'
import type { TableAccess } from '../../execute/tables.ts'
import { planCall } from '../../plan/clauses/aggregate-plan.ts'
import { compile, typeOf } from '../../plan/expressions/compile.ts'
import type { ProgramCode } from '../../plan/program.ts'
import type { Gathering } from '../../plan/remote-program.ts'
import { PlanScope } from '../../plan/scope.ts'
import type { RowWork } from '../../plan/shipped-expressions.ts'
import { plainContext, type Type, type TypeContext, type Value } from '../../types/type.ts'
import type { WorkerContext } from '../contexts.ts'
import type { Database } from './database.ts'
import { OwnSessions } from './internal-sessions.ts'
import { valuesOf } from './programs.ts'

export class RemotePrograms {
  readonly #database: Database
  readonly #sessions: OwnSessions

  constructor(database: Database) {
    this.#database = database
    this.#sessions = new OwnSessions(database)
  }

  /** Returns a scan's program, or undefined if this node cannot run it. */
  compile(bytes: Uint8Array): RowProgram | undefined {
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
    try {
      const program = this.#database.programs.load(text, this.#compile)
      return program?.scan(program.start(text))
    } catch (error) {
      if (error instanceof DbError) return undefined
      throw error
    }
  }

  readonly #compile = (code: ProgramCode<RowWork>): Compiled => compileRows(this.#sessions.of(code.database), code)
}

interface Compiled {
  /** Returns an execution with the values of a program's text. Several may be in use at once. */
  start(text: string): Execution
  scan(x: Execution): RowProgram
}

function compileRows(session: WorkerContext, { tables, types, body }: ProgramCode<RowWork>): Compiled {
  const builder = session.planBuilder(session.bindContext('', new ParameterTypes([...types])))
  const access = builder.tableAccess(tables[0][0])
  const entries = new Array(body.entry + 1).fill(relationEntry(access.descriptor, undefined))
  const scope = new PlanScope(builder, { ...emptyQuery(), entries }, undefined)
  const tests = body.tests.map((test) => compile(scope, test).eval)
  const plain = plainContext(session.types)
  // Immutable functions need no open transaction.
  const tx = session.transaction()
  session.block.abort()
  let lastText = ''
  let values: Value[] = []
  const start = (text: string): Execution => {
    if (text !== lastText)
      values = valuesOf(text).map((v, i) => (v === null ? null : plain.types.type(types[i]).parse(v, -1, plain)))
    lastText = text
    const x = (builder.running = new Execution(builder.registers, values, tx, session))
    for (const reset of builder.resets) reset(x)
    return x
  }
  return { start, scan: compileScan(scope, access, tests, body) }
}

function compileScan(scope: PlanScope, access: TableAccess, tests: Eval[], work: RowWork): Compiled['scan'] {
  const groups = work.gather && planGroups(scope, work.gather)
  const source = scope.source(work.entry)
  const decoder = RowDecoder.into(access, source.kind === 'registers' ? source.byColumn : new Map())
  const plain = plainContext(scope.builder.context.types)
  return (x) => {
    let failed = false
    const test: RowProgram['test'] = (slab, start) => {
      try {
        decoder.read(x.r, slab, start)
        // The gateway fetches out-of-line values, and tests the row itself.
        failed = isIncomplete(slab, start) && decoder.registers.some((r) => x.r[r] instanceof OutOfLine)
        if (failed) return true
        for (let i = 0; i < tests.length; i++) if (tests[i](x) !== true) return false
      } catch (error) {
        if (!(error instanceof DbError)) throw error
        failed = true
      }
      return true
    }
    return { test, gatherer: groups && (() => new Groups(x, groups, plain, () => failed)) }
  }
}

interface GroupPlan {
  readonly keys: readonly { readonly input: Eval; readonly type: Type }[]
  readonly calls: readonly AggregateCall[]
}

function planGroups(scope: PlanScope, { keys, calls }: Gathering): GroupPlan {
  const planned = calls.map((call) => planCall(scope, call, []))
  return { keys: keys.map((e) => ({ input: compile(scope, e).eval, type: typeOf(scope, e.type) })), calls: planned }
}

/** The groups of one answer. */
class Groups implements RowGatherer {
  readonly #x: Execution
  readonly #plan: GroupPlan
  readonly #plain: TypeContext
  readonly #failed: () => boolean
  readonly #groups = new Map<string, { readonly keys: readonly Value[]; readonly states: unknown[] }>()

  /** @param failed whether testing the current row has raised an error */
  constructor(x: Execution, plan: GroupPlan, plain: TypeContext, failed: () => boolean) {
    this.#x = x
    this.#plan = plan
    this.#plain = plain
    this.#failed = failed
  }

  get size(): number {
    return this.#groups.size
  }

  add(): boolean {
    if (this.#failed()) return false
    const x = this.#x
    const { keys, calls } = this.#plan
    let values: Value[]
    let taken: (Value[] | undefined)[]
    try {
      values = keys.map(({ input }) => input(x))
      taken = calls.map(({ filter, args, strict }) => {
        if (filter !== undefined && filter.eval(x) !== true) return undefined
        const own = args.map((a) => a.eval(x))
        return strict && own.includes(null) ? undefined : own
      })
    } catch (error) {
      if (error instanceof DbError) return false
      throw error
    }
    const name = values.map((v, i) => keyPart(v, keys[i].type)).join('')
    let group = this.#groups.get(name)
    if (group === undefined) {
      group = { keys: values, states: calls.map(({ code, site }) => code.init(site, x.types)) }
      this.#groups.set(name, group)
    }
    const { states } = group
    for (let i = 0; i < calls.length; i++) {
      const args = taken[i]
      if (args !== undefined) states[i] = calls[i].code.step(states[i], ...args)
    }
    return true
  }

  finish(): Uint8Array[] {
    const { keys, calls } = this.#plan
    return [...this.#groups.values()].map((group) => {
      const texts = group.keys.map((v, i) => (v === null ? null : keys[i].type.format(v, this.#plain)))
      const saved = group.states.map((state, i) => calls[i].code.partial!.save(state, this.#plain))
      return Buffer.from(JSON.stringify([texts, saved]))
    })
  }
}
