/** The knobs and probes of the transaction layer. */

export const transactionKnobs = {}

export const transactionProbes = [] as const
