/** Runs a DO block. One that only computes and reads moves to a worker thread once it has run for long. */
import { END, knobs, type Step, YIELD } from '../../../base/index.ts'
import { Execution } from '../../execute/execution.ts'
import { QueryStart } from '../../execute/operators/movable.ts'
import { mayHaveEffects } from '../../plan/expressions/volatility.ts'
import type { CommandContext } from '../contexts.ts'
import { blockWork } from './moved-work.ts'
import { QueryMover } from './query-mover.ts'

export function* runBlock(session: CommandContext, source: string): Generator<Step, void, void> {
  const block = session.procedures.block(source)
  if (!knobs.movedQueries || session.database.threads === undefined || mayHaveEffects(source)) return yield* block
  const x = new Execution(0, [], session.transaction(), session)
  const start = new QueryStart(session, x.tx.statement)
  const local = {
    next(): Step {
      const step = block.next().value ?? END
      x.blocker = session.blocker
      return step
    },
  }
  let mover: QueryMover | undefined
  try {
    for (let step = local.next(); step !== END; step = (mover ?? local).next(x)) {
      if (step === YIELD) mover ??= new QueryMover(session, local, () => blockWork(source), start, true)
      session.blocker = x.blocker
      yield step
    }
  } finally {
    mover?.close()
    block.return()
  }
}
