/** The knobs and probes of the storage layer. */

export const storageKnobs = {}

export const storageProbes = [] as const
