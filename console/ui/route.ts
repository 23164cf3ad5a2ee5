/** Routes live in the URL's fragment, because the paths belong to the event API. */
import { useSyncExternalStore } from 'react'

function subscribe(listener: () => void): () => void {
  addEventListener('hashchange', listener)
  return () => removeEventListener('hashchange', listener)
}

export function useRoute(): { path: string; parameters: URLSearchParams } {
  const [path, search] = useSyncExternalStore(subscribe, () => location.hash)
    .replace(/^#\/?/, '')
    .split('?')
  return { path: path || 'overview', parameters: new URLSearchParams(search) }
}

export const link = (path: string, parameters: Record<string, string>): string =>
  `#/${path}?${new URLSearchParams(parameters)}`

/** Opens the editor with this text. It never runs by itself. */
export const editorLink = (sql: string): string => link('sql', { text: sql })
