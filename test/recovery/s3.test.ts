/** The S3 object store against SeaweedFS. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { openObjectStore } from '../../src/io/index.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { objectStoreConformance } from '../../src/io/object-store.conformance.ts'
import { type S3Server, withoutSeaweedFs as skip, startSeaweedFs } from './seaweedfs.ts'

const io = nodeIo({ logLevel: 'error' })
let server: S3Server
let prefixes = 0

before(async () => {
  if (!skip) server = await startSeaweedFs()
})
after(async () => {
  await io.stop()
  await server?.stop()
})

objectStoreConformance('S3', (body) => body(openObjectStore(io, server.location(`store/${prefixes++}`))), skip)

test('S3: a wrong secret and a missing bucket are reported without credentials', { skip }, async () => {
  const wrong = openObjectStore(io, `${server.location('a')}-wrong`)
  await assert.rejects(wrong.get('a'), {
    code: 'insufficient_privilege',
    message: 'could not read a in s3://test/a: S3 returned 403 SignatureDoesNotMatch',
  })
  const missing = openObjectStore(io, server.location('a').replace('//test/', '//absent/'))
  await assert.rejects(missing.list(''), { code: 'undefined_file' })
})
