/**
 * A session's parsed and planned routines. It borrows a routine from the thread's plan cache for each call, so a new session plans
 * nothing that another one has planned (docs/decisions/execution.md). It keeps those that it calls often or that refer to it.
 */

import { getOrInsert, knobs, probe } from '../../base/index.ts'
import type { FunctionDescriptor } from '../catalog/descriptors.ts'
import { requireNoEscapes } from '../parse/backslashes.ts'
import { parseBlock } from '../parse/plpgsql/parser.ts'
import type { CommandContext } from '../session/contexts.ts'
import { PlanContext } from '../session/statements/plan-context.ts'
import { type CacheEntry, use } from '../session/statements/plan-store.ts'
import { Code } from './code.ts'

/** Estimate: the heap of a routine with its plans. */
const codeBytesPerCharacter = 300

/** The copies of a routine that no session is running. */
interface Copies {
  readonly function: FunctionDescriptor
  readonly idle: Code[]
}

/** One session's use of a routine. */
export interface RoutineUse {
  readonly function: FunctionDescriptor
  /** Of a trigger, or 0. */
  readonly table: number
  /** Its key in the shared cache. */
  readonly name: string
  own: CacheEntry<Code> | undefined
  /** Set while `depth` calls are running. */
  code: Code | undefined
  /** Where `code` was borrowed. */
  lender: CacheEntry<Copies> | undefined
  depth: number
  calls: number
}

export class RoutineCache {
  readonly #session: CommandContext
  readonly #uses = new WeakMap<FunctionDescriptor, Map<number, RoutineUse>>()
  #kept = 0

  constructor(session: CommandContext) {
    this.#session = session
  }

  /** Returns a function's code if the session keeps it. */
  own(f: FunctionDescriptor): Code | undefined {
    return use(this.#uses.get(f)?.get(0)?.own)
  }

  /**
   * Begins a call, which `leave` ends. Throws the body's syntax errors.
   * @param key tells apart the uses whose names may mean different things
   */
  enter(f: FunctionDescriptor, table: number, key = table): RoutineUse {
    if (this.#session.settings.planning.hasEscapes) requireNoEscapes(f.body)
    const routine = this.#useOf(f, table, key)
    routine.code ??= use(routine.own) ?? this.#borrow(routine)
    routine.depth++
    routine.calls++
    return routine
  }

  leave(routine: RoutineUse): void {
    if (--routine.depth > 0) return
    const { code, lender } = routine
    routine.code = routine.lender = undefined
    if (lender === undefined) return
    // A routine that has created a temporary table may have plans that name it.
    const isShareable = !code!.refersToSession && this.#session.statementCache.scopes.current.isShared
    if (!isShareable || this.#isFrequent(routine)) {
      code!.whole.warm(this.#session, routine.calls - 1)
      return this.#keep(routine, code!)
    }
    const idle = lender.value?.idle
    if (idle === undefined || idle.length > knobs.maxPlanCopies) return
    this.#session.statementCache.store.resize(lender, idle.push(code!) * bytesOf(routine))
  }

  /** Generated code belongs to one session, so a function that may get some is not given back. */
  #isFrequent({ calls }: RoutineUse): boolean {
    return calls > Math.min(knobs.sharedRoutineCalls, this.#session.settings.planning.compileThreshold)
  }

  #useOf(f: FunctionDescriptor, table: number, key: number): RoutineUse {
    const uses = getOrInsert(this.#uses, f, () => new Map())
    let routine = uses.get(key)
    if (routine !== undefined) return routine
    for (const [oid, { table: other, own }] of uses) {
      if (other === 0 || this.#session.catalog.relation(other) !== undefined) continue
      uses.delete(oid)
      if (own !== undefined) this.#session.statementCache.store.evict(own)
    }
    const name = `${f.oid} ${key}`
    routine = { function: f, table, name, own: undefined, code: undefined, lender: undefined, depth: 0, calls: 0 }
    uses.set(key, routine)
    return routine
  }

  #borrow(routine: RoutineUse): Code {
    const session = this.#session
    const { store, scopes } = session.statementCache
    const { isShared, routines } = scopes.current
    if (!isShared) {
      const code = parse(routine.function, undefined)
      this.#keep(routine, code)
      return code
    }
    let lender = store.entry<Copies>(routines, routine.name)
    if (use(lender)?.function !== routine.function)
      lender = store.set(routines, routine.name, { function: routine.function, idle: [] }, 0, session.catalog)
    const idle = lender!.value!.idle.pop()
    if (idle !== undefined) probe('sharedRoutines')
    const code = idle ?? parse(routine.function, new PlanContext(session))
    code.places.borrower!.session = session
    routine.lender = lender
    return code
  }

  #keep(routine: RoutineUse, code: Code): void {
    const { statementCache, catalog } = this.#session
    const { store, scopes } = statementCache
    routine.own = store.set(scopes.privatePrefix, String(this.#kept++), code, bytesOf(routine), catalog)
  }
}

function bytesOf(routine: RoutineUse): number {
  return codeBytesPerCharacter * routine.function.body.length
}

/** Earlier releases stored functions without checking their RETURN statements, and those must still run. */
function parse(f: FunctionDescriptor, borrower: PlanContext | undefined): Code {
  const code = new Code(parseBlock(f.body, f.prokind === 'p' ? { kind: 'procedure', set: false } : undefined), borrower)
  code.places.routine = f
  return code
}
