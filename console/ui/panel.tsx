/** Panels, and the loading, empty and error states inside them. */
import type { ReactNode } from 'react'
import { ServerError } from '../data/api.ts'
import type { Loaded } from '../data/query.ts'

export function Panel({ title, actions, children }: { title: string; actions?: ReactNode; children: ReactNode }) {
  return (
    <section className="panel" aria-label={title}>
      <header>
        <h2>{title}</h2>
        {actions}
      </header>
      {children}
    </section>
  )
}

export function Empty({ children }: { children: ReactNode }) {
  return <p className="empty">{children}</p>
}

export function ErrorNotice({ error }: { error: Error }) {
  const failure = error instanceof ServerError ? error.failure : undefined
  return (
    <div className="notice bad" role="alert">
      <strong>{error.message}</strong> {failure && <code>{failure.sqlstate}</code>}
      {failure?.detail && <p>{failure.detail}</p>}
      {failure?.hint && <p>{failure.hint}</p>}
    </div>
  )
}

/** Shows the last good data below an error. A missing privilege is a normal state, not an error. */
export function Await<T>({ source, children }: { source: Loaded<T>; children(data: T): ReactNode }) {
  const { data, error, warnings = [] } = source
  const denied = error instanceof ServerError && error.failure.sqlstate === '42501'
  return (
    <>
      {error &&
        (denied ? (
          <Empty>
            This role cannot see this: {error.message}. {error.failure.hint}
          </Empty>
        ) : (
          <ErrorNotice error={error} />
        ))}
      {data !== undefined
        ? children(data)
        : !error && (
            <p className="empty" aria-busy="true">
              Loading…
            </p>
          )}
      {warnings.length > 0 && <p className="muted">{warnings.slice(0, 3).join(' · ')}</p>}
    </>
  )
}
