/** LISTEN, UNLISTEN, NOTIFY: messages leave with the transaction that sends them. */

import type { Notices } from '../session/contexts.ts'
import type { Command, CommandTable } from '../session/portals/utility-portal.ts'

export const notifyCommands: CommandTable = {
  ListenStmt: { transactional: 'inside', writes: false, run: listen },
  UnlistenStmt: { transactional: 'inside', writes: false, run: unlisten },
  NotifyStmt: { transactional: 'inside', writes: false, run: notify },
}

function* listen(session: Notices, node: any): Command {
  session.notifications.listen(node.conditionname)
  return { tag: 'LISTEN' }
}

function* unlisten(session: Notices, node: any): Command {
  session.notifications.unlisten(node.conditionname)
  return { tag: 'UNLISTEN' }
}

function* notify(session: Notices, node: any): Command {
  session.notifications.notify(node.conditionname, node.payload ?? '')
  return { tag: 'NOTIFY' }
}
