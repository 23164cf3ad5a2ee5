/** Runs the `sh` blocks of a documentation page, in order, with `lattice` on the PATH. */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'

const root = join(import.meta.dirname, '../..')

export interface RunbookStep {
  /** The nearest heading above the block. */
  readonly heading: string
  readonly script: string
}

/** @param page relative to the repository */
export function runbookSteps(page: string): RunbookStep[] {
  let heading = ''
  return [...readFileSync(join(root, page), 'utf8').matchAll(/^#+ (.*)$|^```sh\n([\s\S]*?)^```$/gm)].flatMap(
    (match) => {
      heading = match[1] ?? heading
      return match[2] === undefined ? [] : { heading, script: match[2] }
    },
  )
}

/** Returns the output under each heading. Throws if a command fails or uses a variable that is not given. */
export async function runRunbook(page: string, variables: Record<string, string>): Promise<Record<string, string>> {
  const PATH = [join(root, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter)
  const output: Record<string, string> = {}
  for (const { heading, script } of runbookSteps(page)) {
    const options = { env: { ...process.env, PATH, ...variables } }
    const { stdout } = await promisify(execFile)('bash', ['-euo', 'pipefail', '-c', script], options)
    output[heading] = (output[heading] ?? '') + stdout
  }
  return output
}
