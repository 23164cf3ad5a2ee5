/** LISTEN, UNLISTEN, NOTIFY: messages leave with the transaction that sends them. */

import type { Command, CommandTable } from '../session/portals/utility-portal.ts'
import type { Session } from '../session/session.ts'

export const notifyCommands: CommandTable = {
  ListenStmt: { transactional: 'inside', writes: false, run: listen },
  UnlistenStmt: { transactional: 'inside', writes: false, run: unlisten },
  NotifyStmt: { transactional: 'inside', writes: false, run: notify },
}

function* listen(session: Session, node: any): Command {
  session.notifications.listen(node.conditionname)
  return { tag: 'LISTEN' }
}

function* unlisten(session: Session, node: any): Command {
  session.notifications.unlisten(node.conditionname)
  return { tag: 'UNLISTEN' }
}

function* notify(session: Session, node: any): Command {
  session.notifications.notify(node.conditionname, node.payload ?? '')
  return { tag: 'NOTIFY' }
}
