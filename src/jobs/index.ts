export { isFinished, type JobRecord, type JobSpec } from './records.ts'
export { type Job, type JobKind, JobRunner } from './runner.ts'
