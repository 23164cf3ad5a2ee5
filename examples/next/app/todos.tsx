'use client'
import { createLiveClient, useLiveQuery } from 'latticedb/live/react'
import { useOptimistic, useState, useTransition } from 'react'
import type { live } from '@/lib/live'
import { addTodo, setDone } from './actions'

const client = createLiveClient<typeof live>('/api/live')

export function Todos({ initial }: { readonly initial: Awaited<ReturnType<typeof live.load<'todos'>>> }) {
  const [hideDone, setHideDone] = useState(false)
  const { rows, status, error } = useLiveQuery(client, 'todos', { hideDone }, { initial })
  const [isSaving, startSaving] = useTransition()
  const [hasFailed, setFailed] = useState(false)
  // "saving" ends when the rows show the write, not when the server has responded.
  const save = (write: Promise<void>) =>
    client.visible(write).then(
      () => setFailed(false),
      () => setFailed(true),
    )
  // The optimistic row lasts as long as the transition, so the box never flips back before the write shows.
  const [shown, showDone] = useOptimistic(rows, (current, change: { id: number; done: boolean }) =>
    current.map((row) => (row.id === change.id ? { ...row, ...change } : row)),
  )
  const toggle = (id: number, done: boolean) =>
    startSaving(() => {
      showDone({ id, done })
      return save(setDone(id, done))
    })
  return (
    <>
      <form action={(form) => startSaving(() => save(addTodo(form)))}>
        <input name="title" aria-label="To-do" placeholder="What needs doing?" maxLength={200} required />
        <input name="list" aria-label="List" defaultValue="Home" maxLength={200} required />
        <button type="submit" disabled={isSaving}>
          Add
        </button>
      </form>
      {hasFailed && <p role="alert">The last change may not have been saved.</p>}
      {error && <p role="alert">The list is unavailable: {error.message}.</p>}
      <ul>
        {shown.map(({ id, title, done, listName, createdAt }) => (
          <li key={id}>
            <label>
              <input type="checkbox" checked={done} onChange={() => toggle(id, !done)} /> {title}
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
        <output>{isSaving ? 'saving' : status}</output>
      </footer>
    </>
  )
}
