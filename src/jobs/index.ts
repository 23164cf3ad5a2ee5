export { parseMaintenanceWindow } from './maintenance-window.ts'
export { isFinished, type JobRecord, type JobSpec } from './records.ts'
export { heldPhase, type Job, type JobKind, type JobKinds, JobRunner, subjectOf } from './runner.ts'
