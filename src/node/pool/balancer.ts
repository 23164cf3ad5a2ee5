/** Evens out load, leases and disks. A region leader does so within its region, and the controller between regions. */
import { idleLoad, type LeaseAction, LeaseBalance, type PlacementNode } from '../../cluster/index.ts'
import type { PlacementPolicy } from '../../sql/ports/cluster.ts'
import { type ChangeRunner, movesPerNode } from './change-runner.ts'
import type { LoadTrials } from './load-trials.ts'
import type { PlannedPartition, PlanningView } from './planning-view.ts'

export interface Scope {
  readonly nodes: readonly PlacementNode[]
  readonly allows: (from: PlacementNode, to: PlacementNode) => boolean
  /** Partitions that must stay where they are. */
  readonly reserved: ReadonlySet<number>
  readonly splits: boolean
  readonly trials: LoadTrials
}

/** Seconds after a change of its lease or span before a partition moves for the sake of the disks. */
const diskRest = 3

export function balance(view: PlanningView, scope: Scope, policy: PlacementPolicy, runner: ChangeRunner): void {
  const { placement } = view
  const isFree = ({ id }: PlannedPartition): boolean => !scope.reserved.has(id) && !runner.isBusy(id)
  const anchors = view.partitions.filter(({ anchor, leader }) => anchor === undefined && leader !== 0)
  // Partitions that are not free still count with their load.
  const counted = anchors.map((partition) => (isFree(partition) ? partition : { ...partition, age: 0 }))
  const actions = new LeaseBalance(placement, scope.nodes, counted).balance({
    splitLoad: scope.splits && policy.splits ? policy.splitLoad : 0,
    relieves: !scope.trials.isPaused,
    movesReplicas: !policy.fillsInOrder,
    allows: (from, to) => policy.rebalances && scope.allows(from, to),
  })
  for (const action of actions) {
    const id = action.kind === 'move' ? action.move.partition : action.partition
    const { leader, report } = anchors.find((partition) => partition.id === id)!
    if (action.kind === 'split') scope.trials.noteSplit(report!.split!.key)
    else if (action.kind === 'move' || action.reason === 'load') scope.trials.noteMove(id, leader)
  }
  carryOut(view, actions, runner)
  if (!policy.rebalances) return
  // Moving a busy partition would spoil the measurement of a trial.
  const mayMove = ({ age, load }: PlannedPartition): boolean =>
    age >= diskRest && !(scope.trials.isOpen && load >= idleLoad)
  const rested = anchors.filter((partition) => isFree(partition) && mayMove(partition))
  const limit = movesPerNode * scope.nodes.length - runner.moves.length
  for (const move of placement.rebalance(rested, limit, (from, to, required) => !required && scope.allows(from, to)))
    runner.move(move)
}

export function carryOut({ partitions }: PlanningView, actions: readonly LeaseAction[], runner: ChangeRunner): void {
  for (const action of actions) {
    if (action.kind === 'transfer') runner.transfer(action.partition, action.to, action.reason)
    else if (action.kind === 'move') runner.move(action.move, { lease: true })
    else
      runner.split(action.partition, partitions.find(({ id }) => id === action.partition)!.report!.split!.key, 'load')
  }
}
