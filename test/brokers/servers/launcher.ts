/** The interface between `startBroker` and the recipe of each broker. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { nodeIo } from '../../../src/io/node/index.ts'
import { issueAuthority, issueCertificate } from '../../../src/security/index.ts'
import type { Command } from './server-process.ts'

export const user = 'app'
/** Has characters that a URL must encode. */
export const password = 's3cret@/x'
export const userInfo = `${user}:${encodeURIComponent(password)}`

/** Paths of PEM files. The one certificate serves both the broker and its clients. */
export interface Certificates {
  readonly ca: string
  readonly cert: string
  readonly key: string
  /** The URL parameters for all three. */
  readonly query: string
}

export interface LaunchOptions {
  readonly directory: string
  /** With them, the URL needs TLS and a password. */
  readonly tls: Certificates | undefined
  readonly maxMessageBytes: number | undefined
  readonly benchmark: boolean
}

export interface Recipe extends Command {
  /** Has a query, so that callers can append `&name=value`. */
  readonly url: string
  purge(): Promise<void>
  deleteTopics(): Promise<void>
  setAlarm?(raised: boolean): Promise<void>
  /** Stops auxiliary processes. */
  release?(): Promise<void>
}

export async function writeCertificates(directory: string): Promise<Certificates> {
  const io = nodeIo()
  const authority = await issueAuthority('test brokers', 2, io)
  const issued = await issueCertificate({ name: user, kind: 'node', hosts: ['127.0.0.1'], days: 2 }, authority, io)
  await io.stop()
  const [ca, cert, key] = ['ca.crt', 'node.crt', 'node.key'].map((name) => join(directory, name))
  writeFileSync(ca, authority.certificate)
  writeFileSync(cert, issued.certificate)
  writeFileSync(key, issued.key)
  const query = Object.entries({ ca, cert, key }).map(([name, path]) => `${name}=${encodeURIComponent(path)}`)
  return { ca, cert, key, query: query.join('&') }
}
