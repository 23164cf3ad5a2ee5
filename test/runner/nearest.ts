/** Finds the tests nearest to changed files, by the imports that lead to them. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** By file: the files that import it. */
export type Importers = ReadonlyMap<string, readonly string[]>

/** A file that the whole engine imports reaches every test at once. */
const testsPerFile = 4

const isTest = (file: string): boolean => file.endsWith('.test.ts')
const wordsOf = (file: string): string[] =>
  file
    .replace(/(\.test)?\.ts$/, '')
    .split(/[/-]/)
    .slice(1)

/** Tests in fewer steps come first, and among them those whose paths share more words with the file's. */
export function nearestTests(file: string, importers: Importers): string[] {
  const steps = new Map([[file, 0]])
  for (const [reached, count] of steps)
    for (const importer of importers.get(reached) ?? []) if (!steps.has(importer)) steps.set(importer, count + 1)
  const words = wordsOf(file)
  const shared = (test: string): number => new Set(wordsOf(test).filter((word) => words.includes(word))).size
  const distance = (test: string): number => Math.min(steps.get(test)!, 3) - shared(test)
  return [...steps.keys()]
    .filter(isTest)
    .sort((a, b) => distance(a) - distance(b))
    .slice(0, testsPerFile)
}

function listFiles(root: string, ...gitArguments: string[]): string[] {
  return execFileSync('git', gitArguments, { cwd: root, encoding: 'utf8' })
    .split('\n')
    .filter((file) => file.endsWith('.ts') && existsSync(join(root, file)))
}

/** Returns the TypeScript files of the working tree that differ from the commit $BASE, by default HEAD. */
export function changedFiles(root: string): string[] {
  const untracked = listFiles(root, 'ls-files', '--others', '--exclude-standard')
  return [...listFiles(root, 'diff', '--name-only', process.env.BASE ?? 'HEAD'), ...untracked]
}

export function testsForChanges(root: string): string[] {
  const importers = new Map<string, string[]>()
  for (const file of listFiles(root, 'ls-files', '--cached', '--others', '--exclude-standard'))
    for (const [, path] of readFileSync(join(root, file), 'utf8').matchAll(/(?:from |import\()'(\.[^']*)'/g)) {
      const imported = join(dirname(file), path)
      importers.set(imported, [...(importers.get(imported) ?? []), file])
    }
  return [...new Set(changedFiles(root).flatMap((file) => nearestTests(file, importers)))]
}
