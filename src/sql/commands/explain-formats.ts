/** EXPLAIN's XML and YAML formats, written from its JSON document. */

type Json = string | number | boolean | null | Json[] | { [name: string]: Json }

const entities: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' }

function element(name: string, value: Json, indent: string): string {
  const tag = name.replace(/[^\w.-]/g, '-')
  if (typeof value !== 'object' || value === null)
    return `${indent}<${tag}>${String(value).replace(/[&<>]/g, (c) => entities[c])}</${tag}>`
  const children = Array.isArray(value)
    ? value.map((item) => [name === 'Plans' ? 'Plan' : 'Item', item] as const)
    : Object.entries(value)
  return [
    `${indent}<${tag}>`,
    ...children.map(([key, item]) => element(key, item, `${indent}  `)),
    `${indent}</${tag}>`,
  ].join('\n')
}

export function explainXml(query: Json): string {
  return `<explain xmlns="http://www.postgresql.org/2009/explain">\n${element('Query', query, '  ')}\n</explain>`
}

function yamlLines(value: Json): string[] {
  if (typeof value !== 'object' || value === null || Object.keys(value).length === 0) return [JSON.stringify(value)]
  if (Array.isArray(value))
    return value.flatMap((item) => yamlLines(item).map((line, i) => (i === 0 ? '- ' : '  ') + line))
  return Object.entries(value).flatMap(([name, item]) =>
    typeof item === 'object' && item !== null
      ? [`${name}: `, ...yamlLines(item).map((line) => `  ${line}`)]
      : `${name}: ${JSON.stringify(item)}`,
  )
}

export function explainYaml(query: Json): string {
  return yamlLines([query]).join('\n')
}
