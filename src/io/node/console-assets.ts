/** The web console's files. The package holds them built. A checkout builds them on first use, in a child process. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { DbError } from '../../base/index.ts'

const packed = new URL('../../console/assets.json', import.meta.url)
const bundler = new URL('../../../tools/console-bundle.ts', import.meta.url)

let loading: Promise<Record<string, string>> | undefined

/** Returns the text of each file by name. */
export function consoleAssets(): Promise<Record<string, string>> {
  loading ??= load().catch((cause: Error) => {
    loading = undefined
    const fields = { cause, detail: cause.message, hint: 'In a checkout, run npm ci.' }
    throw new DbError('io_error', 'could not load the web console', fields)
  })
  return loading
}

async function load(): Promise<Record<string, string>> {
  if (existsSync(packed)) return JSON.parse(await readFile(packed, 'utf8'))
  const { stdout } = await promisify(execFile)(process.execPath, [fileURLToPath(bundler)], { maxBuffer: 1 << 25 })
  return JSON.parse(stdout)
}
