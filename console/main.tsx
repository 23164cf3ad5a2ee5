/** The web console's entry point: the login form, then the shell. */
import { useCallback, useEffect, useState } from 'react'
import { createRoot } from 'react-dom/client'
import type { Greeting } from '../src/wire/http/console/protocol.ts'
import { call, logIn, sessionEvents } from './data/api.ts'
import { SessionContext } from './data/session.ts'
import { Login } from './login.tsx'
import { Shell } from './shell.tsx'
import { ErrorNotice } from './ui/panel.tsx'
import { applyTheme } from './ui/theme.ts'

/** A demo logs in as its default role, unless the user has logged out. */
async function greet(): Promise<Greeting> {
  const greeting = await call<Greeting>('greeting')
  if (greeting.identity || !greeting.demo || greeting.needsPassword || sessionStorage.loggedOut) return greeting
  return logIn('lattice', '', 'lattice').then(
    () => call<Greeting>('greeting'),
    () => greeting,
  )
}

function App() {
  const [greeting, setGreeting] = useState<Greeting>()
  const [error, setError] = useState<Error>()
  const refresh = useCallback(() => void greet().then(setGreeting, setError), [])
  useEffect(() => {
    refresh()
    sessionEvents.addEventListener('changed', refresh)
    return () => sessionEvents.removeEventListener('changed', refresh)
  }, [refresh])
  if (greeting === undefined) {
    return (
      <main className="login">
        {error && <ErrorNotice error={error} />}
        {error && (
          <button type="button" onClick={refresh}>
            Try again
          </button>
        )}
      </main>
    )
  }
  const { identity } = greeting
  if (identity === undefined) return <Login needsPassword={greeting.needsPassword} onLogin={refresh} />
  return (
    <SessionContext value={{ ...greeting, ...identity }}>
      <Shell key={identity.user} />
    </SessionContext>
  )
}

applyTheme()
createRoot(document.getElementById('root')!).render(<App />)
