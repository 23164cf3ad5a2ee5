/** The LatticeDB servers that histories run on, all in this process. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { lastRelease } from '../../../src/base/index.ts'
import { startGateway } from '../../clients/cluster-server.ts'
import { checkOutPrevious } from '../../recovery/previous-release.ts'

export interface Target extends AsyncDisposable {
  /** It may change at a restart. */
  readonly port: number
  /** Whether the last release is running. The next restart upgrades it. */
  readonly isReleased: boolean
  /** Prepares for a new history. */
  reset(): Promise<void>
  restart(): Promise<void>
}

const checkout = resolve(import.meta.dirname, '../../..')

async function startFrom(root: string, directory: string): Promise<{ port: number; stop(): Promise<void> }> {
  const { nodeIo }: typeof import('../../../src/io/node/index.ts') = await import(`${root}/src/io/node/index.ts`)
  const { openDatabase }: typeof import('../../../src/node/index.ts') = await import(`${root}/src/node/index.ts`)
  const { PgServer }: typeof import('../../../src/wire/index.ts') = await import(`${root}/src/wire/index.ts`)
  const io = nodeIo({ logLevel: 'error' })
  const opened = await openDatabase({ io, directory })
  const server = await PgServer.start({ io, database: opened.database, host: '127.0.0.1', port: 0 })
  return {
    port: server.port,
    async stop() {
      await server.stop(1000)
      await opened.close()
      await io.stop()
    },
  }
}

async function standalone(upgrades: boolean): Promise<Target> {
  const root = mkdtempSync(join(tmpdir(), 'lattice-histories-'))
  const data = join(root, 'data')
  if (upgrades) checkOutPrevious(lastRelease.commit, root)
  let server = await startFrom(checkout, data)
  const target = {
    port: server.port,
    isReleased: false,
    reset: () => start(true),
    restart: () => start(false),
    async [Symbol.asyncDispose]() {
      await server.stop()
      rmSync(root, { recursive: true })
    },
  }
  async function start(isEmpty: boolean): Promise<void> {
    await server.stop()
    if (isEmpty) rmSync(data, { recursive: true })
    target.isReleased = isEmpty && upgrades
    server = await startFrom(target.isReleased ? root : checkout, data)
    target.port = server.port
  }
  return target
}

async function cluster(): Promise<Target> {
  const { port, restart, close } = await startGateway('follower', 1)
  return { port, isReleased: false, reset: async () => {}, restart, [Symbol.asyncDispose]: close }
}

export const targets = { standalone: () => standalone(false), upgrade: () => standalone(true), cluster }
