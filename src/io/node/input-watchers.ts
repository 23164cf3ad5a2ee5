/** Callbacks that run before this thread handles a socket's chunk, the end of a file operation or a worker's result. */
const watchers: (() => void)[] = []

export function watchInput(callback: () => void): () => void {
  watchers.push(callback)
  return () => void watchers.splice(watchers.indexOf(callback), 1)
}

export function noteInput(): void {
  for (const watcher of watchers) watcher()
}
