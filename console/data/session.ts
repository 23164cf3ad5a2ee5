import { createContext, useContext } from 'react'
import type { Greeting, Identity } from '../../src/wire/http/console/protocol.ts'

/** `database` is the one selected in the header. */
export type Session = Greeting & Identity

export const SessionContext = createContext<Session | undefined>(undefined)

export const useSession = (): Session => useContext(SessionContext)!
