export type * from './broker.ts'
export * from './ports.ts'
export * from './text-file.ts'
