/** A button for work on the server. It shows that the work is running, and its error. */
import { type ReactNode, useState } from 'react'
import { ErrorNotice } from './panel.tsx'

interface Props {
  readonly children: ReactNode
  /** Names the target where the visible text does not. */
  readonly label?: string
  readonly confirmation?: string
  readonly disabled?: boolean
  run(): Promise<unknown>
}

export function Action({ children, label, confirmation, disabled, run }: Props) {
  const [busy, setBusy] = useState(false)
  const [error, setError] = useState<Error>()
  const click = async () => {
    if (busy || (confirmation !== undefined && !confirm(confirmation))) return
    setBusy(true)
    setError(undefined)
    await run().catch(setError)
    setBusy(false)
  }
  return (
    <>
      <button type="button" aria-label={label} aria-disabled={busy} disabled={disabled} onClick={click}>
        {children}
        {busy && '…'}
      </button>
      {error && <ErrorNotice error={error} />}
    </>
  )
}
