/** A loopback proxy that breaks a connection at a chosen request or response. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

const host = '127.0.0.1'

export async function startLossyProxy(target: number) {
  const clients = new Set<Socket>()
  const cuts = { request: [] as string[], response: [] as string[] }
  /** Each delivers a withheld request, and resolves to the server's response. */
  const withheld: (() => Promise<string>)[] = []
  const proxy = createServer((client) => {
    const server = connect(target, host)
    let isWithheld = false
    clients.add(client)
    for (const socket of [client, server]) socket.setNoDelay().on('error', () => {})
    server.on('close', () => client.end())
    client.on('close', () => clients.delete(client) && !isWithheld && server.destroy())
    client.on('data', (chunk) => {
      if (cuts.request.length === 0 || !chunk.includes(cuts.request[0])) return void server.write(chunk)
      cuts.request.shift()
      isWithheld = true
      client.destroy()
      withheld.push(async () => {
        server.write(chunk)
        const [response] = await once(server, 'data')
        server.destroy()
        return String(response)
      })
    })
    server.on('data', (chunk) => {
      if (cuts.response.length === 0 || !chunk.includes(cuts.response[0])) return void client.write(chunk)
      cuts.response.shift()
      client.destroy()
    })
  })
  await once(proxy.listen(0, host), 'listening')
  const { port } = proxy.address() as AddressInfo
  return {
    port,
    cuts,
    withheld,
    /** Breaks every connection through the proxy. */
    async crash(): Promise<void> {
      await Promise.all([...clients].map((socket) => once(socket.destroy(), 'close')))
    },
    close: (): void => void proxy.close(),
  }
}
