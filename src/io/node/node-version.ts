/** Imported first by the package's entry points, so that an old Node fails with one sentence. */
if (Number.parseInt(process.versions.node, 10) < 26) {
  throw new Error(`LatticeDB needs Node 26 or later, but this is Node ${process.versions.node}.`)
}

export {}
