import { headers } from 'next/headers'
import { userOf } from '@/lib/auth'
import { live } from '@/lib/live'
import { signIn } from './actions'
import { Todos } from './todos'

export default async function Page({
  searchParams,
}: {
  readonly searchParams: Promise<{ refused?: string; shell?: string }>
}) {
  const { refused, shell } = await searchParams
  const user = await userOf(await headers())
  if (user === undefined)
    return (
      <>
        <h1>To-dos</h1>
        <p>A new name creates an account.</p>
        <form action={signIn}>
          <input name="name" aria-label="Name" placeholder="Name" maxLength={200} required />
          <input
            name="password"
            type="password"
            aria-label="Password"
            placeholder="Password"
            maxLength={200}
            required
          />
          <button type="submit">Sign in</button>
        </form>
        {refused && <p role="alert">Wrong password.</p>}
      </>
    )
  // The copy that the browser caches has no rows.
  const initial = shell ? undefined : await live.load(user, 'todos')
  return <Todos user={String(user.id)} name={user.name} initial={initial} />
}
