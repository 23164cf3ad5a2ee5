/** The knobs and probes of the replication layer. */

export const replicationKnobs = {}

export const replicationProbes = [] as const
