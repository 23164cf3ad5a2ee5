'use client'
import { type LiveSnapshot, useDevice, useLiveQuery } from 'latticedb/offline/react'
import { useEffect, useMemo, useState } from 'react'
import { cachePage, clientOf, eraseDevice } from '@/lib/device'
import type { live } from '@/lib/live'
import { signOut } from './actions'

interface Props {
  readonly user: string
  readonly name: string
  readonly initial?: LiveSnapshot<NonNullable<typeof live.types>['todos']['row']>
}

export function Todos({ user, name, initial }: Props) {
  const client = useMemo(() => clientOf(user), [user])
  const { rows, status, syncedAt, error } = useLiveQuery(client, 'todos', undefined, { initial })
  const { connection, pending, refusals, error: deviceError } = useDevice(client)
  const [hideDone, setHideDone] = useState(false)
  const [failure, setFailure] = useState<string>()
  useEffect(() => void cachePage().catch(() => {}), [])

  // A mutation rejects only if the device cannot store it. The server's refusal arrives later, in `refusals`.
  const save = (queued: Promise<unknown>) =>
    queued.then(
      () => setFailure(undefined),
      ({ message }: Error) => setFailure(message),
    )
  const add = (form: FormData) => {
    const [title, listName] = [String(form.get('title')), String(form.get('list'))]
    return save(client.mutate('addTodo', { id: crypto.randomUUID(), title, listName, createdAt: new Date() }))
  }
  const leave = async () => {
    if (await eraseDevice(client)) await signOut()
  }
  const age = syncedAt === undefined ? '' : `, as of ${new Date(syncedAt).toLocaleString()}`
  const needsLogin = connection === 'unauthenticated' || connection === 'closed'
  return (
    <>
      <header>
        <h1>To-dos of {name}</h1>
        <button type="button" onClick={() => save(leave())} disabled={connection === 'offline'}>
          Sign out
        </button>
      </header>
      <form action={add}>
        <input name="title" aria-label="To-do" placeholder="What needs doing?" maxLength={200} required />
        <input name="list" aria-label="List" defaultValue="Home" maxLength={200} required />
        <button type="submit">Add</button>
      </form>
      {needsLogin ? (
        <p role="alert">
          <a href="/">Sign in again</a> to go on.
        </p>
      ) : (
        (failure ?? deviceError ?? error) && <p role="alert">{failure ?? (deviceError ?? error)?.message}</p>
      )}
      {refusals.map((refusal) => (
        <p role="alert" key={refusal.id}>
          {refusal.name === 'addTodo' ? `“${refusal.args.title}” was not added` : 'A change was undone'}:{' '}
          {refusal.constraint === 'one_per_list' ? 'the list already has it' : refusal.message}.{' '}
          <button type="button" onClick={() => client.dismiss(refusal.id)}>
            Dismiss
          </button>
        </p>
      ))}
      <ul>
        {rows
          .filter(({ done }) => !(hideDone && done))
          .map(({ id, title, done, listName, createdAt }) => (
            <li key={id}>
              <label>
                <input
                  type="checkbox"
                  checked={done}
                  onChange={() => save(client.mutate('setDone', { id, done: !done }))}
                />{' '}
                {title}
              </label>
              <small>
                {listName}, {createdAt.toISOString().slice(0, 10)}
              </small>
            </li>
          ))}
      </ul>
      <footer>
        <label>
          <input type="checkbox" checked={hideDone} onChange={() => setHideDone(!hideDone)} /> Hide done
        </label>
        <output>{pending > 0 ? `${pending} unsent${age}` : `${status}${age}`}</output>
      </footer>
    </>
  )
}
