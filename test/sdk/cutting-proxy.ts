/** A loopback proxy that drops chosen responses of a server or a COMMIT of its client, and closes the client's connection instead. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'

export async function startCuttingProxy(serverPort: number) {
  /** The command tags to cut next, in order. */
  const cuts: string[] = []
  /** The number of COMMIT requests to drop next. */
  const requests = { commits: 0 }
  const proxy = createServer((client) => {
    const server = connect(serverPort, '127.0.0.1')
    for (const socket of [client, server]) {
      socket.setNoDelay()
      socket.on('error', () => {})
      socket.on('close', () => (socket === client ? server : client).destroy())
    }
    client.on('data', (chunk) => {
      if (requests.commits === 0 || !/commit\0/i.test(chunk.toString('latin1'))) return void server.write(chunk)
      requests.commits--
      server.destroy()
    })
    server.on('data', (chunk) => {
      if (cuts.length === 0 || !chunk.includes(`${cuts[0]}\0`)) return void client.write(chunk)
      cuts.shift()
      server.destroy()
    })
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`
  return { address, cuts, requests, [Symbol.dispose]: () => void proxy.close() }
}
