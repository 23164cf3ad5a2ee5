/** The storage engines that a data directory can use (docs/reference/storage-engines.md). */
export const engineNames = ['lsm', 'sqlite', 'rocksdb', 'lmdb'] as const

export type EngineName = (typeof engineNames)[number]
