import { headers } from 'next/headers'
import { userOf } from '@/lib/auth'
import { live } from '@/lib/live'
import { signIn, signOut } from './actions'
import { Todos } from './todos'

export default async function Page({ searchParams }: { readonly searchParams: Promise<{ refused?: string }> }) {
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
        {(await searchParams).refused && <p role="alert">Wrong password.</p>}
      </>
    )
  return (
    <>
      <header>
        <h1>To-dos of {user.name}</h1>
        <form action={signOut}>
          <button type="submit">Sign out</button>
        </form>
      </header>
      <Todos initial={await live.load(user, 'todos', { hideDone: false })} />
    </>
  )
}
