/** The release, as package.json says it. */
export const version = '0.1.0'
