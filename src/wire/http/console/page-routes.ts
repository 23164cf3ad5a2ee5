/** The web console's document and assets, under a content security policy that allows nothing else. */
import compress from '@fastify/compress'
import type { FastifyInstance } from 'fastify'
import type { Io } from '../../../io/index.ts'
import { answer, sendError } from '../reply.ts'

const assetTypes = {
  'app.js': 'text/javascript; charset=utf-8',
  'app.css': 'text/css; charset=utf-8',
  'icon.svg': 'image/svg+xml',
}

export interface PageOptions {
  readonly io: Io
  /** Returns the console's files by name. */
  assets(): Promise<Readonly<Record<string, string>>>
}

export async function pageRoutes(app: FastifyInstance, { io, assets }: PageOptions): Promise<void> {
  app.setErrorHandler((error, _request, reply) => sendError(error as Error, reply, io.log))
  app.addHook('onRequest', async (_request, reply) => {
    reply.headers({ 'x-content-type-options': 'nosniff', 'referrer-policy': 'same-origin' })
  })
  await app.register(compress, { encodings: ['gzip'], globalDecompression: false })
  app.get('/', async (request, reply) => {
    reply.header('vary', 'accept')
    // API clients get the port's usual 404.
    if (!request.headers.accept?.includes('text/html')) return reply.callNotFound()
    // The editor writes its own style element.
    const nonce = Buffer.from(io.random.bytes(18)).toString('base64')
    reply.headers({ 'content-security-policy': policy(nonce), 'cache-control': 'no-store' })
    return reply.type('text/html; charset=utf-8').send((await assets())['index.html'].replace('{nonce}', nonce))
  })
  for (const [name, type] of Object.entries(assetTypes))
    app.get(`/_console/${name}`, async (request, reply) => answer(request, reply, type, (await assets())[name]))
}

function policy(nonce: string): string {
  return [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'self' 'nonce-${nonce}'`,
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ].join('; ')
}
