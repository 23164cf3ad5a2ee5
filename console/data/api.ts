/** Calls to the node's console API. */
import type { Failure } from '../../src/wire/http/console/protocol.ts'

export class ServerError extends Error {
  readonly failure: Failure

  constructor(failure: Failure) {
    super(failure.error)
    this.failure = failure
  }
}

export class UnreachableError extends Error {}

/** Dispatches `changed` after a logout or when the session expires. */
export const sessionEvents = new EventTarget()

export async function call<T>(route: string, body: object = {}, init: RequestInit = {}): Promise<T> {
  let response: Response
  let result: T | Failure
  try {
    response = await fetch(`_console/${route}`, {
      ...init,
      method: 'POST',
      headers: { 'content-type': 'application/json', 'x-csrf-token': localStorage.csrfToken ?? '' },
      body: JSON.stringify(body),
    })
    result = await response.json()
  } catch (cause) {
    throw new UnreachableError('The node is not responding', { cause })
  }
  if (response.status === 401 && route !== 'login') sessionEvents.dispatchEvent(new Event('changed'))
  if ('sqlstate' in (result as object)) throw new ServerError(result as Failure)
  return result as T
}

export async function logIn(user: string, password: string, database: string): Promise<void> {
  localStorage.csrfToken = (await call<{ csrfToken: string }>('login', { user, password, database })).csrfToken
}

export async function logOut(): Promise<void> {
  try {
    await call('logout')
  } finally {
    localStorage.removeItem('csrfToken')
    sessionStorage.clear()
    sessionStorage.loggedOut = 'yes'
    location.reload()
  }
}
