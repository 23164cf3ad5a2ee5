/** The script of offline-site.ts. React renders the tickets into the title, and the number of unsent mutations into the body. */
import { createElement, Fragment } from 'react'
import { createRoot } from 'react-dom/client'
import { createOfflineClient, useDevice, useLiveQuery } from '../../src/client/offline/react.ts'
import type { Desk, deskEdits } from '../clients/devices/desk.ts'

const page = globalThis as any

const connect = () =>
  createOfflineClient<Desk>('/live', {
    user: 'ada',
    optimistic: (page.deskEdits as typeof deskEdits)('ada'),
    fetch: (url, init) => fetch(url, { ...init, headers: { ...init.headers, 'x-user': 'ada' } }),
  })

function Tickets({ client }: { readonly client: ReturnType<typeof connect> }) {
  const { rows, status } = useLiveQuery(client, 'tickets')
  const title = [status, ...rows.map(({ id, marks }) => `${id}:${marks.trim()}`)].join()
  return createElement(Fragment, null, createElement('title', null, title), `${useDevice(client).pending} unsent`)
}

page.connect = connect
if (page.location.search !== '?idle') {
  page.client = connect()
  createRoot(page.document.querySelector('main')).render(createElement(Tickets, { client: page.client }))
}
