/** A minimal password login. Any library that finds a user from a request's headers can take its place. */
import { hash, randomBytes, scrypt, timingSafeEqual } from 'node:crypto'
import { and, eq, gt } from 'drizzle-orm'
import type { LiveUser } from 'latticedb/live'
import { orm } from './db'
import { account, login, member } from './schema'

export interface User extends LiveUser {
  readonly name: string
}

const loginMs = 24 * 3600 * 1000

const isLoginOf = (headers: Headers) =>
  eq(login.tokenHash, hash('sha256', /(?:^|; )login=(\w+)/.exec(headers.get('cookie') ?? '')?.[1] ?? ''))

const hashPassword = (password: string, salt: string): Promise<string> =>
  new Promise((resolve, reject) =>
    scrypt(password, salt, 32, (error, key) => (error ? reject(error) : resolve(key.toString('hex')))),
  )

export async function userOf(headers: Headers): Promise<User | undefined> {
  const [found] = await orm
    .select({ id: account.id, name: account.name, expiresAt: login.expiresAt })
    .from(login)
    .innerJoin(account, eq(account.id, login.accountId))
    .where(and(isLoginOf(headers), gt(login.expiresAt, new Date())))
  return found && { ...found, role: member.name, settings: { 'app.user_id': found.id } }
}

/** Returns a token, or undefined for a wrong password. A new name gets an account. */
export async function startLogin(name: string, password: string): Promise<string | undefined> {
  const [salt, token] = [randomBytes(16).toString('hex'), randomBytes(32).toString('hex')]
  await orm
    .insert(account)
    .values({ name, salt, passwordHash: await hashPassword(password, salt) })
    .onConflictDoNothing()
  const [known] = await orm.select().from(account).where(eq(account.name, name))
  if (!timingSafeEqual(Buffer.from(known.passwordHash), Buffer.from(await hashPassword(password, known.salt)))) return
  await orm
    .insert(login)
    .values({ tokenHash: hash('sha256', token), accountId: known.id, expiresAt: new Date(Date.now() + loginMs) })
  return token
}

export async function endLogin(headers: Headers): Promise<void> {
  await orm.delete(login).where(isLoginOf(headers))
}
