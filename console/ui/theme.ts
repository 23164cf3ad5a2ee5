/** The light or dark theme: the system's, until the user chooses. */
import { useSyncExternalStore } from 'react'

const systemDark = matchMedia('(prefers-color-scheme: dark)')
const listeners = new Set<() => void>()
const current = (): string => localStorage.theme ?? (systemDark.matches ? 'dark' : 'light')

export function applyTheme(): void {
  document.documentElement.dataset.theme = current()
  for (const listener of listeners) listener()
}

export function toggleTheme(): void {
  localStorage.theme = current() === 'dark' ? 'light' : 'dark'
  applyTheme()
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener)
  return () => listeners.delete(listener)
}

export const useTheme = (): string => useSyncExternalStore(subscribe, current)

const palette = ['#5468e8', '#12a08a', '#d9822b', '#c750a8', '#3b9ad9', '#8a63d2', '#7d9a22', '#d65050']

/** Readable on both themes. */
export const seriesColor = (index: number): string =>
  palette[((index % palette.length) + palette.length) % palette.length]

systemDark.addEventListener('change', applyTheme)
