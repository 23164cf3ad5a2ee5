/** A real PostgreSQL and a standalone node in this process, with `lattice import` between them. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type DatabaseImportOptions, runDatabaseImport } from '../../src/cli/import/database-command.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { checkConfig, startNode } from '../../src/node/index.ts'
import { rowsAt, startSource } from './postgres-source.ts'

/** Returns the command's output, which ends with `status` and the exit status or the error. */
export async function importOutput(from: string, options: DatabaseImportOptions): Promise<string> {
  const lines: string[] = []
  const outcome = await runDatabaseImport(from, options, (line) => lines.push(line)).catch(
    (error) => `${error.message}\n${error.detail}\n${error.hint}`,
  )
  return `${lines.join('\n')}\nstatus ${outcome}`
}

/** Makes the import find this pg_dump. */
export function onPath(bin: string): Disposable {
  const { PATH } = process.env
  process.env.PATH = `${bin}:${PATH}`
  return { [Symbol.dispose]: () => void Object.assign(process.env, { PATH }) }
}

export async function startServers(version: 15 | 18 = 15) {
  const source = await startSource(version)
  const directory = mkdtempSync(join(tmpdir(), 'lattice-subscriber-'))
  const io = nodeIo({ logLevel: 'silent' })
  const node = await startNode(checkConfig({ data: directory, pg: '127.0.0.1:0', http: '127.0.0.1:0' }, 'the test'), {
    io,
  })
  const path = onPath(source.bin)
  const urlOf = (database: string, user = 'lattice') => `postgres://${user}@127.0.0.1:${node.pgPort}/${database}`

  /** A new database on both servers. */
  async function pair(name: string, schema: string, sourceOptions = '') {
    await rowsAt(source.url(), `create database ${name} ${sourceOptions}`)
    await rowsAt(urlOf('lattice'), `create database ${name}`)
    const theirs = (text: string) => rowsAt(source.url(name), text)
    const ours = (text: string) => rowsAt(urlOf(name), text)
    await theirs(schema)
    const lattice = (options: Partial<DatabaseImportOptions> = {}, role = 'postgres') =>
      importOutput(source.url(name).replace('//postgres', `//${role}`), { url: urlOf(name), ...options })
    const slots = async () =>
      (await theirs(`select from pg_replication_slots where database = '${name}' and not temporary`)).length
    return { theirs, ours, lattice, slots }
  }

  async function stop(): Promise<void> {
    await node.stop()
    await io.stop()
    source[Symbol.dispose]()
    path[Symbol.dispose]()
    rmSync(directory, { recursive: true })
  }
  return { source, urlOf, pair, stop }
}
