export { entryData } from '../raft/index.ts'
export { type Change, Changes } from './changes.ts'
export { ClockGuard } from './clock-guard.ts'
export * from './descriptor.ts'
export { Host, type HostOptions, type LocalNode } from './host.ts'
export { heartbeatMs, leaseMicros, uncertaintyMicros } from './liveness.ts'
export {
  firstMachineKind,
  kindSharedWrite,
  kindSharing,
  kindSplit,
  type LeaseEvents,
  type PartitionMachine,
  type SharedRows,
} from './machine.ts'
export { mergeCommitOf } from './merge-entry.ts'
export { nodeStream } from './node-stream.ts'
export { type Outcome, PartitionReplica } from './partition-replica.ts'
export type { ReadLease } from './read-leases.ts'
export { repairReplicas } from './replica-repair.ts'
export type { GossipRoute } from './routes/route-directory.ts'
export { RoutePublisher } from './routes/route-publisher.ts'
export { keySpan } from './routes/route-table.ts'
export { decodeRoute, encodeRoute, type Route, Router, readRoute } from './routes/router.ts'
export { decodeSharedWrite, decodeSharingStep, handbackOf } from './shared-log/shared-log-entries.ts'
