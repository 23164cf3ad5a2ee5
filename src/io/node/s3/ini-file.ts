/** Reads the `name = value` files of libpq's services and AWS's profiles. */
import { readFileSync } from 'node:fs'

/** Returns undefined if the file cannot be read or lacks the section. Settings nested under an empty one are skipped. */
export function readIniSection(path: string, section: string): Map<string, string> | undefined {
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch {
    return undefined
  }
  let settings: Map<string, string> | undefined
  let [isInside, isNested] = [false, false]
  for (const line of text.split(/\r?\n/)) {
    const heading = /^\s*\[([^\]]*)\]/.exec(line)?.[1]
    if (heading !== undefined) [isInside, isNested] = [heading.trim().replace(/\s+/g, ' ') === section, false]
    if (!isInside) continue
    settings ??= new Map()
    const [, indent, name, value] = /^(\s*)(\w+)\s*=(.*)$/.exec(line) ?? []
    if (name === undefined || (isNested && indent !== '')) continue
    isNested = value.trim() === ''
    if (!isNested) settings.set(name, value.trim())
  }
  return settings
}
