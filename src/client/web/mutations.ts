/** The named mutations of a live handler, their types, and the reasons for which they are refused. */
import type { Transaction, TransactionOptions } from '../client.ts'
import { checkOptions } from '../options.ts'
import { type LiveUser, parseArgs, type StandardSchema } from './definitions.ts'
import type { RefusalReason } from './device-protocol.ts'
import { invalidArguments } from './protocol.ts'

/** Runs with the user's role and settings. The handler commits it. For an ORM, pass it to `createPool`. */
export type MutationTransaction = Omit<Transaction, 'commit' | 'rollback' | typeof Symbol.asyncDispose>

export interface MutationOptions extends Pick<TransactionOptions, 'isolation'> {
  /**
   * Row security hides rows from UPDATE and DELETE without an error. So a mutation that ran one of them and changed no row is
   * refused, unless this is true.
   */
  readonly mayChangeNothing?: boolean
}

/** As a function type, it lets TypeScript infer `User` from `authenticate`. */
export type Mutation<Input, User> = (tx: MutationTransaction, user: User, input: Input) => unknown

/**
 * Refuses a mutation. The device gets the message.
 *
 *   throw new MutationRefused('The ticket is closed.')
 */
export class MutationRefused extends Error {
  readonly reason: RefusalReason

  constructor(message: string, code: RefusalReason['code'] = 'rejected') {
    super(message)
    this.name = 'MutationRefused'
    this.reason = { code, message: this.message }
  }
}

/**
 * Defines a mutation that takes arguments from the device. The schema is as for `withArgs`. The body may run again after a
 * conflict or a failover, and commits once.
 *
 *   mutation(z.object({ id: z.uuid() }), (tx, { id }) => tx.sql`update todo set done = true where id = ${id}`)
 */
export function mutation<Input, Output, User = LiveUser>(
  schema: StandardSchema<Input, Output>,
  run: (tx: MutationTransaction, args: Output, user: User) => unknown,
  options?: MutationOptions,
): Mutation<Input, User>
export function mutation<Args, User = LiveUser>(
  schema: (input: unknown) => Args,
  run: (tx: MutationTransaction, args: NoInfer<Args>, user: User) => unknown,
  options?: MutationOptions,
): Mutation<NoInfer<Args>, User>
export function mutation(
  schema: StandardSchema<unknown, unknown> | ((input: unknown) => unknown),
  run: (tx: MutationTransaction, args: unknown, user: unknown) => unknown,
  options: MutationOptions = {},
): Mutation<unknown, unknown> {
  checkOptions(options, ['mayChangeNothing', 'isolation'], 'mutation')
  const checked: Mutation<unknown, unknown> = async (tx, user, input) => {
    const args = await parseArgs(schema, input).catch(() => {
      throw new MutationRefused(invalidArguments, 'invalid_arguments')
    })
    return run(tx, args, user)
  }
  return Object.assign(checked, { takesArgs: true, ...options })
}

export type ArgsOf<Mutations> = {
  [Name in keyof Mutations & string]: Mutations[Name] extends (...parameters: infer Given) => unknown
    ? Given extends readonly [unknown, unknown, infer Input]
      ? Input
      : undefined
    : never
}

/** Outages, conflicts, lock timeouts, exhausted resources and a standby: a later attempt may succeed. */
const transientStates = /^(08[^P]|40|53|57P|58|55P03|72000|25006|LE008)/

interface Failure {
  readonly sqlstate?: string
  readonly constraint?: string
  readonly message?: string
  readonly reason?: RefusalReason
  readonly name?: string
  readonly cause?: Failure
}

/** Returns undefined if the mutation should stay queued. A database's message may quote other users' values, so it is left out. */
export function reasonOf(error: unknown): RefusalReason | undefined {
  let failure = error as Failure | undefined
  // ORMs wrap the driver's error.
  for (let depth = 0; depth < 8 && failure?.cause && !failure.sqlstate; depth++) failure = failure.cause
  // By name: a framework may load this module twice.
  if (failure?.name === 'MutationRefused') return failure.reason
  const { sqlstate, constraint, message } = failure ?? {}
  if (typeof sqlstate !== 'string') return { code: 'failed', message: 'the mutation failed' }
  if (transientStates.test(sqlstate)) return undefined
  if (sqlstate === 'P0001') return { code: 'rejected', message: String(message), sqlstate }
  if (sqlstate === '42501') return { code: 'permission_denied', message: 'permission denied', sqlstate }
  if (sqlstate.startsWith('22')) return { code: 'invalid_arguments', message: invalidArguments, sqlstate }
  if (!sqlstate.startsWith('23')) return { code: 'failed', message: 'the mutation failed', sqlstate }
  const what = constraint === undefined ? 'a constraint' : `the constraint "${constraint}"`
  return { code: 'constraint_violation', message: `the change violates ${what}`, sqlstate, constraint }
}
