/** The named queries of a live handler, and their types. */
import type { AnyRow, LiveOptions, OrmQuery, RowOf } from '../client.ts'
import { renderTemplate } from '../values/sql-template.ts'
import type { Mutation } from './mutations.ts'
import type { NodeRequest } from './node-adapter.ts'

export interface LiveUser extends Pick<LiveOptions, 'settings'> {
  /** Limits count by it. */
  readonly id: string | number
  /** Required, because the client's own role usually bypasses row security. */
  readonly role: string
  /** The end of the login, which ends its streams. A number is milliseconds since 1970. */
  readonly expiresAt?: Date | number
}

export interface SqlQuery<Row = AnyRow> {
  readonly text: string
  readonly values: readonly unknown[]
  /** Carries the type only. */
  readonly row?: Row
}

/**
 * Returns a query for a handler without an ORM. Each `${}` is a parameter, as in `db.sql`.
 *
 *   sql<{ id: number }>`select id from todo where list = ${7}`
 */
export function sql<Row = AnyRow>(strings: TemplateStringsArray, ...values: readonly unknown[]): SqlQuery<Row> {
  return renderTemplate(strings, values)
}

export type Statement = OrmQuery | SqlQuery<unknown>

type Validated<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly unknown[] }

/** The interface that Zod, Valibot and ArkType share. */
export interface StandardSchema<Input, Output> {
  readonly '~standard': {
    validate(value: unknown): Validated<Output> | Promise<Validated<Output>>
    readonly types?: { readonly input: Input; readonly output: Output }
  }
}

/** Rejects if the arguments are invalid. As a function type, it lets TypeScript infer `User` from `authenticate`. */
export type QueryWithArgs<Input, User, Query> = (user: User, input: Input) => Promise<() => Query>

/**
 * Defines a query that takes arguments from the browser. The schema may be a function that returns them or throws.
 *
 *   withArgs(z.object({ list: z.int() }), ({ list }) => orm.select().from(todo).where(eq(todo.list, list)))
 */
export function withArgs<Input, Output, Query extends Statement, User = LiveUser>(
  schema: StandardSchema<Input, Output>,
  build: (args: Output, user: User) => Query,
): QueryWithArgs<Input, User, Query>
export function withArgs<Args, Query extends Statement, User = LiveUser>(
  schema: (input: unknown) => Args,
  build: (args: NoInfer<Args>, user: User) => Query,
): QueryWithArgs<NoInfer<Args>, User, Query>
export function withArgs(
  schema: StandardSchema<unknown, unknown> | ((input: unknown) => unknown),
  build: (args: unknown, user: unknown) => Statement,
): QueryWithArgs<unknown, unknown, Statement> {
  const parse: QueryWithArgs<unknown, unknown, Statement> = async (user, input) => {
    const args = await parseArgs(schema, input)
    return () => build(args, user)
  }
  return Object.assign(parse, { takesArgs: true })
}

/** Rejects if the input is invalid. */
export async function parseArgs(
  schema: StandardSchema<unknown, unknown> | ((input: unknown) => unknown),
  input: unknown,
): Promise<unknown> {
  const result: Validated<unknown> =
    '~standard' in schema ? await schema['~standard'].validate(input) : { value: await schema(input) }
  if (result.issues !== undefined) throw new TypeError('invalid arguments', { cause: result.issues })
  return result.value
}

/** A function of the user, or the result of `withArgs`. The first is not async: awaiting Drizzle's builder would run it. */
export type Definition<User> = (user: User, input: never) => Statement | Promise<() => Statement>

type RowOfStatement<Query> = Query extends OrmQuery ? RowOf<Query> : Query extends SqlQuery<infer Row> ? Row : never

export type TypesOf<Queries> = {
  [Name in keyof Queries & string]: Queries[Name] extends QueryWithArgs<infer Input, never, infer Query>
    ? { args: Input; row: RowOfStatement<Query> }
    : { args: undefined; row: Queries[Name] extends (user: never) => infer Query ? RowOfStatement<Query> : never }
}

export interface LiveHandlerOptions<User extends LiveUser, Queries, Mutations = unknown> {
  /**
   * Returns the request's user, or nothing for 401. It is called again with the same request while the stream lasts, and the
   * queries are then built again.
   * @param incoming the original request of `node:http` or Express
   */
  readonly authenticate: (
    request: Request,
    incoming?: NodeRequest,
  ) => User | null | undefined | Promise<User | null | undefined>
  readonly queries: Queries & Record<string, Definition<User>>
  /** The writes of offline devices. Each is `(tx, user) => …`, or the result of `mutation`. */
  readonly mutations?: Mutations & Record<string, Mutation<never, User>>
  /** The devices that are served at once. Keep it below the client's `maxSessions`. Default 4. */
  readonly maxConcurrentMutations?: number
  /** A device's record is deleted this long after its last request. Default 90. */
  readonly deviceExpiryDays?: number
  /** The time between the calls of `authenticate`. Default 30,000. */
  readonly recheckMs?: number
  /** Over all of a user's streams at this handler. Default 100. */
  readonly maxQueriesPerUser?: number
  /** Receives the errors whose text browsers do not get. Default: `console.error`. */
  readonly onError?: (error: unknown) => void
}
