/** Builds a Go program from the module proxy on first use. */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const cache = join(import.meta.dirname, '../.tmp/go-tools')

/** `unwanted` matches lines to remove from the program's main.go, such as the imports of other databases' drivers. */
export function goTool(name: string, version: string, unwanted?: RegExp): { program: string; source: string } {
  const source = join(cache, `${name}-${version}`)
  const program = join(source, name)
  if (existsSync(program)) return { program, source }
  console.error(`building ${name} ${version}`)
  const download = execFileSync('go', ['mod', 'download', '-json', `github.com/pingcap/${name}@${version}`])
  cpSync(JSON.parse(download.toString()).Dir, source, { recursive: true })
  execFileSync('chmod', ['-R', 'u+w', source])
  const main = join(source, 'cmd', name, 'main.go')
  if (unwanted !== undefined) writeFileSync(main, readFileSync(main, 'utf8').replace(unwanted, ''))
  execFileSync('go', ['build', '-o', program, `./cmd/${name}`], { cwd: source, stdio: 'inherit' })
  return { program, source }
}
