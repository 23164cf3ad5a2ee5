/** A CycloneDX software bill of materials of the bundled libraries, which `npm audit` cannot see in an installed package. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

interface Component {
  readonly type: 'library'
  readonly name: string
  readonly version: string
  readonly purl: string
  readonly licenses?: readonly { readonly expression: string }[]
}

function componentOf(directory: string): Component {
  const { name, version, license } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  const purl = `pkg:npm/${name.replace('@', '%40')}@${version}`
  return {
    type: 'library',
    name,
    version,
    purl,
    ...(typeof license === 'string' && { licenses: [{ expression: license }] }),
  }
}

/** Returns JSON for the package in `root`, which includes those in the directories. */
export function sbomOf(root: string, directories: readonly string[]): string {
  const components = [...new Map(directories.map(componentOf).map((one) => [one.purl, one])).values()]
  const metadata = { component: componentOf(root) }
  return `${JSON.stringify({ bomFormat: 'CycloneDX', specVersion: '1.5', version: 1, metadata, components }, undefined, 2)}\n`
}
