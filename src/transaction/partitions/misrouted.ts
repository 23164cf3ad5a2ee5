/**
 * A request that came to a node which does not hold the lease: nothing was done; ask elsewhere. Never reaches a client.
 */
import { DbError } from '../../base/index.ts'
import type { Route } from '../../replication/index.ts'

export class Misrouted extends DbError {
  /** Where the node that was asked believes the key to be. */
  readonly route: Route | undefined
  /** The node is working off committed entries. That may delay the next lease. */
  readonly isBacklogged: boolean

  constructor(route: Route | undefined, isBacklogged = false) {
    super('object_not_in_prerequisite_state', 'this node does not hold the lease of the partition')
    this.route = route
    this.isBacklogged = isBacklogged
  }
}

/** A request's keys lie in several partitions by now: nothing was done; divide it anew. Never reaches a client. */
export class Regroup extends DbError {
  readonly route: Route

  constructor(route: Route) {
    super('object_not_in_prerequisite_state', 'the request spans several partitions')
    this.route = route
  }
}

/** Whether a proposal took effect cannot be told here. */
export class OutcomeUnknown extends DbError {
  constructor() {
    super('statement_completion_unknown', 'the outcome of the transaction is not known', {
      hint: 'It may have committed. Check before retrying.',
    })
  }
}
