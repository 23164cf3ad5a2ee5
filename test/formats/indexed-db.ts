/** Exports and imports the IndexedDB databases of a Chromium page. Chromium's own files would tie fixtures to its version. */
import type { Page } from 'playwright-core'
import { launch } from '../browser/chromium.ts'

/** Runs `use` on an empty page that imports modules from the checkout at `root`. */
export async function withPage<T>(root: string, use: (page: Page) => Promise<T>): Promise<T> {
  const modules: typeof import('../../examples/module-server.ts') = await import(`${root}/examples/module-server.ts`)
  const html = `<!doctype html><script type="importmap">${JSON.stringify(modules.importMap)}</script>`
  await using browser = await launch()
  const server = await modules.serveModules(0, (path) => (path === '/' ? html : undefined))
  try {
    const page = await browser.newPage()
    await page.goto(server.url)
    return await use(page)
  } finally {
    await server.close()
  }
}

// Page scripts are text because the compiler has no DOM types here.
const result = `(request) => new Promise((done, fail) => {
  request.onsuccess = () => done(request.result)
  request.onerror = () => fail(request.error)
})`

export function exportDatabases(page: Page): Promise<unknown> {
  return page.evaluate(`(async (result) => {
    const bytes = async (request) => (await result(request)).map((buffer) => [...new Uint8Array(buffer)])
    const databases = await indexedDB.databases()
    for (const database of databases) {
      const db = await result(indexedDB.open(database.name))
      database.stores = []
      for (const name of db.objectStoreNames) {
        const store = db.transaction(name).objectStore(name)
        database.stores.push({ name, keys: await bytes(store.getAllKeys()), values: await bytes(store.getAll()) })
      }
      db.close()
    }
    return databases
  })(${result})`)
}

export async function importDatabases(page: Page, databases: unknown): Promise<void> {
  await page.evaluate(`(async (result, databases) => {
    for (const { name, version, stores } of databases) {
      const request = indexedDB.open(name, version)
      request.onupgradeneeded = () => {
        for (const { name, keys, values } of stores) {
          const store = request.result.createObjectStore(name)
          keys.forEach((key, i) => store.put(Uint8Array.from(values[i]).buffer, Uint8Array.from(key)))
        }
      }
      const db = await result(request)
      db.close()
    }
  })(${result}, ${JSON.stringify(databases)})`)
}
