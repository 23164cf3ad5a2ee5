/** The globals that the live client needs, apart from timers. Kept small, because every page downloads them. */

export const pageFetch = (url: string, init: RequestInit): Promise<Response> => fetch(url, init)

/** From 0 to below 1. Not for secrets. */
export const randomFraction = (): number => Math.random()
