/** The support desk as a site. Its page has the offline client, and shows the tickets in its title. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { build } from 'rolldown'
import { type Desk, deskEdits } from '../clients/devices/desk.ts'

const script = `import { createOfflineClient } from '/client.js'
  window.open = () => createOfflineClient('/live', {
    user: 'ada',
    optimistic: (${deskEdits})('ada'),
    fetch: (url, init) => fetch(url, { ...init, headers: { ...init.headers, 'x-user': 'ada' } }),
  })
  if (location.search !== '?idle') {
    window.client = open()
    client.query('tickets').subscribe(({ rows, status }) => {
      document.title = [status, ...rows.map(({ id, marks }) => id + ':' + marks.trim())].join()
    })
  }`

/** While `isReachable` is false, it drops the client's requests. The page stays available, as from a service worker. */
export async function serveDesk(live: Desk) {
  const input = join(import.meta.dirname, '../../src/client/offline/offline-client.ts')
  const { output } = await build({ input, write: false })
  const server = createServer((request, response) => {
    const isClient = request.url === '/client.js'
    if (request.url !== '/live')
      return response
        .writeHead(200, { 'content-type': isClient ? 'text/javascript' : 'text/html' })
        .end(isClient ? output[0].code : `<script type="module">${script}</script>`)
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
