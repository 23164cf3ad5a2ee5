/**
 * Lists everything that a release can hold in a descriptor, for the version gate (src/sql/catalog/previous-release.ts).
 *
 *   node tools/previous-release.ts CHECKOUT_OF_THE_RELEASE
 */
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import ts from 'typescript-6'

type Fields = Record<string, true | unknown[]>

/** Collects the property names of the type `Descriptor` at any depth, and the values of its enumerations. */
function descriptorFields(path: string): Fields {
  const options = { strict: true, module: ts.ModuleKind.NodeNext, allowImportingTsExtensions: true, types: [] }
  const program = ts.createProgram([path], options)
  const checker = program.getTypeChecker()
  const exported = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(path)!)!)
  const fields: Fields = {}
  const visited = new Set<ts.Type>()
  const visit = (type: ts.Type, field: string): void => {
    const values = (fields[field] ??= [])
    if (type.isUnion()) for (const member of type.types) visit(member, field)
    else if (checker.isArrayType(type) || checker.isTupleType(type))
      for (const element of checker.getTypeArguments(type as ts.TypeReference)) visit(element, field)
    else if (type.isStringLiteral() || type.isNumberLiteral()) {
      if (values !== true && !values.includes(type.value)) values.push(type.value)
    } else if (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) {
      for (const index of checker.getIndexInfosOfType(type)) visit(index.type, field)
      if (visited.has(type)) return
      visited.add(type)
      for (const property of type.getProperties()) visit(checker.getTypeOfSymbol(property), property.name)
    } else if (!(type.flags & (ts.TypeFlags.Undefined | ts.TypeFlags.Null))) fields[field] = true
  }
  visit(checker.getDeclaredTypeOfSymbol(exported.find(({ name }) => name === 'Descriptor')!), 'kind')
  return Object.fromEntries(Object.entries(fields).sort(([a], [b]) => (a < b ? -1 : 1)))
}

function toRanges(numbers: readonly number[]): [first: number, last: number][] {
  const ranges: [number, number][] = []
  for (const number of [...new Set(numbers)].sort((a, b) => a - b))
    if (ranges.at(-1)?.[1] === number - 1) ranges.at(-1)![1] = number
    else ranges.push([number, number])
  return ranges
}

const source = resolve(process.argv[2], 'src')
const { open }: typeof import('../src/client/index.ts') = await import(join(source, 'client/index.ts'))
const functions: typeof import('../src/sql/functions/index.ts') = await import(join(source, 'sql/functions/index.ts'))
await using db = await open(':memory:')
const column = async <T>(sql: string): Promise<T[]> =>
  (await db.query(sql)).rows.map((row) => Object.values(row)[0] as T)
const extensions = await column<string>('select name from pg_available_extensions order by 1')
for (const name of extensions) await db.query(`create extension if not exists "${name}"`)
const catalogs = ['pg_type', 'pg_operator', 'pg_opclass', 'pg_class']
const objects = await column<number>(catalogs.map((name) => `select oid::int from ${name}`).join(' union '))
const implemented = [...functions.allFunctions()].filter(functions.isImplemented).map(({ oid }) => oid)
const known = {
  fields: descriptorFields(join(source, 'sql/catalog/descriptors.ts')),
  builtins: toRanges([...objects, ...implemented]),
  extensions,
  indexMethods: await column<string>("select amname from pg_am where amtype = 'i' order by 1"),
  settings: await column<string>("select name from pg_settings where name like 'lattice.%' order by 1"),
}
const file = '../src/sql/catalog/data/last-release.json'
writeFileSync(join(import.meta.dirname, file), `${JSON.stringify(known)}\n`)
