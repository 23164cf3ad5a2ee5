/** The globals that the live client needs, apart from timers. Kept small, because every page downloads them. */

export const pageFetch = (url: string, init: RequestInit): Promise<Response> => fetch(url, init)

/** From 0 to below 1. Not for secrets. */
export const randomFraction = (): number => Math.random()

export interface PageLocks {
  request(name: string, options: { signal?: AbortSignal; steal?: boolean }, held: () => unknown): Promise<unknown>
}

const page = globalThis as Partial<EventTarget> & {
  readonly document?: { readonly hidden: boolean }
  readonly navigator?: { readonly locks?: PageLocks }
}

/** Undefined on a server, and in a page that is not a secure context. */
export const pageLocks = (): PageLocks | undefined => page.document && page.navigator?.locks

export const isPageVisible = (): boolean => !page.document?.hidden

/** Returns the function that removes the listener. */
export function onPageEvent(type: 'online' | 'offline' | 'visibilitychange', listener: () => void): () => void {
  page.addEventListener?.(type, listener)
  return () => page.removeEventListener?.(type, listener)
}
