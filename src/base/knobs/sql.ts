/** The knobs and probes of the SQL layer. */

export const sqlKnobs = {}

export const sqlProbes = [] as const
