/** Imported first by the package's entry points, so that an old Node fails with one sentence. */
const [major, minor] = process.versions.node.split('.').map(Number)

if (major < 22 || (major === 22 && minor < 15)) {
  throw new Error(`LatticeDB needs Node 22.15 or later, but this is Node ${process.versions.node}.`)
}

export {}
