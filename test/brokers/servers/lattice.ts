/** A standalone LatticeDB node as the broker. */
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import * as http from 'node:http'
import * as https from 'node:https'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { topicsPath } from '../../../src/io/topic-frames.ts'
import { freePort } from '../../cluster/process-cluster.ts'
import { type LaunchOptions, password, type Recipe, userInfo } from './launcher.ts'

/** A token of a secure node that lacks the broker scope. */
export const writerToken = 'writer-token'

const sha256 = (token: string) => createHash('sha256').update(token).digest('hex')

export async function lattice({ directory, tls }: LaunchOptions): Promise<Recipe> {
  const address = `127.0.0.1:${await freePort()}`
  const tokens = [
    { name: 'peers', sha256: sha256(password), scopes: ['broker'] },
    { name: 'writer', sha256: sha256(writerToken), scopes: ['read', 'write'] },
  ]
  const security = tls && { tokens, httpTls: { certificate: tls.cert, key: tls.key } }
  const file = join(directory, 'lattice.json')
  writeFileSync(file, JSON.stringify({ data: join(directory, 'data'), pg: '127.0.0.1:0', http: address, ...security }))

  const request = async (method: string, route: string) => {
    const url = `${tls ? 'https' : 'http'}://${address}${topicsPath}${route}`
    const options = { method, ca: tls && readFileSync(tls.ca), headers: { authorization: `Bearer ${password}` } }
    const response = await new Promise<http.IncomingMessage>((done, fail) =>
      (tls ? https : http)
        .request(url, { ...options, agent: false }, done)
        .on('error', fail)
        .end(),
    )
    const body = await text(response)
    if (response.statusCode! >= 300) throw new Error(body)
    return body
  }
  const deleteTopics = async () => {
    for (const name of JSON.parse(await request('GET', '')).topics) await request('DELETE', `/${name}`)
  }
  return {
    url: tls ? `https://${userInfo}@${address}?${tls.query}` : `http://${address}?retentionBytes=${2 ** 32}`,
    words: [process.execPath, resolve(import.meta.dirname, '../../../bin/lattice.cjs'), 'start', '--config', file],
    probe: () => request('GET', ''),
    purge: deleteTopics,
    deleteTopics,
  }
}
