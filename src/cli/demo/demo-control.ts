/** Lets a demo node's web console stop and start the demo's nodes, over the IPC channel to the demo's process. */
import type { ChildProcess } from 'node:child_process'
import { asDbError, DbError, type ErrorCode } from '../../base/index.ts'
import type { DemoAction, DemoControl, DemoNodeStatus } from '../../wire/index.ts'

/** Marks the processes that a demo starts. */
export const demoVariable = 'LATTICE_DEMO_NODE'

interface Request {
  readonly id: number
  readonly action: DemoAction
  readonly node: number
}

type Response = { readonly id: number } & (
  | { readonly nodes: readonly DemoNodeStatus[] }
  | { readonly code: ErrorCode; readonly message: string }
)

/** The node's end. Undefined unless a demo started this process. */
export function demoControl(): DemoControl | undefined {
  if (process.env[demoVariable] === undefined || process.send === undefined) return undefined
  const waiting = new Map<number, (response: Response) => void>()
  let lastId = 0
  process.on('message', (response: Response) => waiting.get(response.id)?.(response))
  return (action, node) =>
    new Promise((resolve, reject) => {
      const id = ++lastId
      waiting.set(id, (response) => {
        waiting.delete(id)
        if ('nodes' in response) resolve(response.nodes)
        else reject(new DbError(response.code, response.message))
      })
      process.send!({ id, action, node } satisfies Request, (error) => error && reject(error))
    })
}

/** The demo's end. */
export function serveDemoControl(child: ChildProcess, control: DemoControl): void {
  child.on('message', async ({ id, action, node }: Request) => {
    let response: Response
    try {
      response = { id, nodes: await control(action, node) }
    } catch (error) {
      const { code, message } = asDbError(error)
      response = { id, code, message }
    }
    // The child may be the node that was killed.
    child.send(response, () => {})
  })
}
