/** The block codecs of SSTables. A codec's index is its number on disk. */
export const codecs = ['none', 'lz4', 'zstd', 'snappy'] as const
export type Codec = (typeof codecs)[number]
