/** The support desk as a site. Its page has the offline client, and shows the tickets in its title. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { build } from 'rolldown'
import { type Desk, deskEdits } from '../clients/devices/desk.ts'

const html = `<main></main><script>window.deskEdits = ${deskEdits}</script><script type="module" src="/client.js"></script>`

/** While `isReachable` is false, it drops the client's requests. The page stays available, as from a service worker. */
export async function serveDesk(live: Desk) {
  const input = join(import.meta.dirname, 'offline.page.ts')
  const { output } = await build({
    input,
    write: false,
    transform: { define: { 'process.env.NODE_ENV': '"production"' } },
  })
  const server = createServer((request, response) => {
    const isClient = request.url === '/client.js'
    if (request.url !== '/live')
      return response
        .writeHead(200, { 'content-type': isClient ? 'text/javascript' : 'text/html' })
        .end(isClient ? output[0].code : html)
    if (!site.isReachable) return response.destroy()
    site.requests++
    const written = request.socket.bytesWritten
    const { socket } = request
    response.on('close', () => {
      site.bytes += socket.bytesWritten - written + Number(request.headers['content-length'])
      site.requests--
    })
    return live(request, response)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const site = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    isReachable: true,
    /** In flight. */
    requests: 0,
    /** Of the request bodies and the responses that have ended. */
    bytes: 0,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  }
  return site
}
