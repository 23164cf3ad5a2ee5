/** The licences of the packages that a bundle includes. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Returns the directories of the packages that the modules belong to. */
export function packagesOf(moduleIds: Iterable<string>): string[] {
  const directoryOf = (id: string) => /^[^\0].*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id.replaceAll('\\', '/'))?.[0]
  return [...new Set([...moduleIds].flatMap((id) => directoryOf(id) ?? []))].sort()
}

/** Returns Markdown with each package's name, version, and licence and notice files. */
export function licences(moduleIds: Iterable<string>): string {
  const sections = packagesOf(moduleIds).map((directory) => {
    const read = (file: string): string => readFileSync(join(directory, file), 'utf8').trim()
    const { name, version, license, author } = JSON.parse(read('package.json'))
    const texts = readdirSync(directory)
      .filter((file) => /^(licen[cs]e|notice|copyright)/i.test(file))
      .map(read)
    if (texts.length === 0 && license === undefined) throw new Error(`${name} has no licence`)
    const declared = `Licence: ${license}. Author: ${author?.name ?? author ?? 'not stated'}.`
    return `# ${name} ${version}\n\n${texts.join('\n\n') || declared}\n`
  })
  return sections.join('\n')
}
