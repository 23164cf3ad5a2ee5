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

/** Aborted by a logout, so that no poll reaches the node after its session has ended. */
const beforeLogout = new AbortController()

/** A call that a logout interrupts never settles, because the page is about to reload. */
export function call<T>(route: string, body: object = {}, init: RequestInit = {}): Promise<T> {
  const signal = init.signal ? AbortSignal.any([init.signal, beforeLogout.signal]) : beforeLogout.signal
  return new Promise((resolve, reject) => {
    post<T>(route, body, { ...init, signal }).then(resolve, (error) => beforeLogout.signal.aborted || reject(error))
  })
}

async function post<T>(route: string, body: object, init: RequestInit): Promise<T> {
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
  beforeLogout.abort()
  try {
    await post('logout', {}, {})
  } finally {
    localStorage.removeItem('csrfToken')
    sessionStorage.clear()
    sessionStorage.loggedOut = 'yes'
    location.reload()
  }
}
