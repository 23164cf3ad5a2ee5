/** Finds broken Markdown links, and references to files that do not exist in docs and source comments. */
import { globSync } from 'node:fs'
import { posix } from 'node:path'
import { read, root, type Violation } from './rules.ts'

export interface Tree {
  /** Every file and folder, relative to the root. */
  readonly paths: ReadonlySet<string>
  read(path: string): string
}

const folders = 'bench|bin|deploy|docs|examples|monitoring|sdk|src|test|tools'

export function repository(): Tree {
  const patterns = ['*', '.ci/*', `{${folders.replaceAll('|', ',')}}/**`]
  return { paths: new Set(globSync(patterns, { cwd: root, exclude: ['**/node_modules', 'sdk/*/target'] })), read }
}

/** Blanks fenced code blocks, keeping line numbers. */
function prose(markdown: string): string {
  return markdown.replace(/^```[\s\S]*?^```/gm, (block) => block.replace(/[^\n]/g, ''))
}

/** The heading anchors that GitHub generates. */
function anchors(markdown: string): Set<string> {
  const found = new Set<string>()
  for (const [, heading] of prose(markdown).matchAll(/^#+ +(.*)$/gm)) {
    const slug = heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-')
    let anchor = slug
    for (let n = 1; found.has(anchor); n++) anchor = `${slug}-${n}`
    found.add(anchor)
  }
  return found
}

/** Reports each match of `pattern` for which `problem` returns a description. */
function scan(file: string, text: string, pattern: RegExp, problem: (match: string) => string | false): Violation[] {
  return text.split('\n').flatMap((line, i) =>
    [...line.matchAll(pattern)].flatMap(([match]) => {
      const what = problem(match)
      return what === false ? [] : [{ file, line: i + 1, what }]
    }),
  )
}

export function checkLinks(file: string, tree: Tree): Violation[] {
  const text = prose(tree.read(file)).replace(/`[^`\n]*`/g, '')
  return scan(file, text, /(?<=\]\()(?![a-z]+:)[^)\s]+/g, (link) => {
    const [path, anchor] = link.split('#')
    const target = path === '' ? file : posix.join(posix.dirname(file), path).replace(/\/$/, '')
    if (!tree.paths.has(target)) return `${link} does not exist`
    if (anchor === undefined || !target.endsWith('.md')) return false
    return !anchors(tree.read(target)).has(anchor) && `${target} has no heading #${anchor}`
  })
}

/** Keeps only comment lines and trailing comments. */
function comments(source: string): string {
  return source.replace(/^.*$/gm, (line) => /(?:^\s*\*|(?:^|\s)\/[/*]).*/.exec(line)?.[0] ?? '')
}

/**
 * A file name may be relative or drop leading folders, as `raft/raft.ts` does. In Markdown, only inline code is
 * checked, because code blocks name the reader's files. There, folders named from the root are checked too.
 */
export function checkPaths(file: string, tree: Tree): Violation[] {
  const markdown = file.endsWith('.md')
  const text = markdown
    ? prose(tree.read(file)).replace(/^.*$/gm, (line) => line.match(/`[^`]*`/g)?.join(' ') ?? '')
    : comments(tree.read(file))
  const fileName = String.raw`(?<![\w./*<>{}@:-])(?:\.\.?/)*\w[\w./-]*\.(?:tsx?|md)\b`
  const rooted = String.raw`(?<=\x60)(?:${folders})/[\w./-]*\w(?=/?\x60)`
  return scan(file, text, new RegExp(markdown ? `${fileName}|${rooted}` : fileName, 'g'), (name) => {
    if (tree.paths.has(name) || tree.paths.has(posix.join(posix.dirname(file), name))) return false
    for (const path of tree.paths) if (path.endsWith(`/${name}`)) return false
    return `${name} does not exist`
  })
}
