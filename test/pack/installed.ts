/** The package installed into projects outside the checkout, and the Node versions and tools that run it there. */
import { exec } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { dependenciesOf, ensureInstalled } from '../../tools/side-packages.ts'

export const root = fileURLToPath(new URL('../..', import.meta.url))
const runners = join(import.meta.dirname, 'runners')
ensureInstalled(runners, dependenciesOf(runners), ['--ignore-scripts'])
/** The node_modules with test runners and bundlers. */
export const tools = join(runners, 'node_modules')

export interface Runtime {
  readonly name: string
  readonly path: string
  /** Set where the binary does not exist for this platform. */
  readonly skip?: string
}

export function runtime(name: string): Runtime {
  const path = join(tools, name, 'bin/node')
  return { name, path, skip: existsSync(path) ? undefined : `test runners: no ${name} for this platform` }
}

export const pinned: Runtime = { name: 'the pinned Node', path: process.execPath }

/** A user's environment with `node` first on the PATH: nothing of the checkout, its npm script or its test runner. */
export function environment(node: Runtime): NodeJS.ProcessEnv {
  const ours = /^(NODE_(TEST|COMPILE|NO_WARNINGS)|LATTICE_|npm_(package|lifecycle|config_local_prefix)|INIT_CWD)/
  const inherited = Object.entries(process.env).filter(([name]) => !ours.test(name))
  const path = process.env.PATH!.split(delimiter).filter((entry) => !entry.startsWith(root))
  const PATH = [dirname(node.path), ...path].join(delimiter)
  return {
    ...Object.fromEntries(inherited),
    PATH,
    CI: '1',
    NO_COLOR: '1',
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
  }
}

export interface Outcome {
  readonly status: number | string
  readonly stdout: string
  readonly stderr: string
}

export class Project {
  readonly directory: string

  constructor(directory: string) {
    this.directory = directory
    mkdirSync(directory, { recursive: true })
  }

  get package(): string {
    return join(this.directory, 'node_modules/latticedb')
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.directory, name), text)
  }

  /** Makes the directory a git repository with one commit. */
  async commit(): Promise<void> {
    await this.run('git init -q && git add -A && git -c user.name=test -c user.email=test@example.com commit -qm test')
  }

  attempt(command: string, node = pinned): Promise<Outcome> {
    return new Promise((resolve) => {
      exec(command, { cwd: this.directory, env: environment(node) }, (error, stdout, stderr) =>
        resolve({ status: error === null ? 0 : (error.signal ?? error.code ?? 1), stdout, stderr }),
      )
    })
  }

  /** Returns the standard output of a shell command. Throws unless it succeeds. */
  async run(command: string, node = pinned): Promise<string> {
    const { status, stdout, stderr } = await this.attempt(command, node)
    if (status !== 0) throw new Error(`${command} on ${node.name}: ${status}\n${stdout}\n${stderr}`)
    return stdout
  }
}

/** A git repository of the working tree, uncommitted changes included, with nothing installed. */
export async function freshClone(directory: string): Promise<Project> {
  const files = await new Project(root).run('git ls-files -z --cached --others --exclude-standard')
  for (const file of files.split('\0')) {
    if (file !== '' && existsSync(join(root, file))) cpSync(join(root, file), join(directory, file))
  }
  const clone = new Project(directory)
  await clone.commit()
  return clone
}

/** A new project after `command`, an npm install. */
export async function install(directory: string, command: string): Promise<Project> {
  const project = new Project(directory)
  project.write('package.json', '{"private":true}')
  await project.run(command)
  return project
}
