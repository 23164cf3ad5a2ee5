/** Public data sets that are too large for the repository. CONTRIBUTING.md says where to get them. */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'

export const sampleData = process.env.LATTICE_TEST_DATA ?? resolve(import.meta.dirname, '../../shared/data')

/** Returns the reason to skip a test if the file or folder is absent. */
export function missingSample(name: string): string | false {
  const remedy = 'see "Sample data" in CONTRIBUTING.md'
  return !existsSync(join(sampleData, name)) && `sample data: no ${name} in ${sampleData}; ${remedy}`
}
