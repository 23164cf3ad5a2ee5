/** Decides whether a path's result may depend on the session's time zone, by the kinds of dates and times that it compares. */
import type { JsonPath, Path } from './jsonpath.ts'

/** `either` is the result of .datetime() without a template. Undefined stands for any other item. */
export type Zoning = 'zoned' | 'local' | 'either' | undefined

export function isMutablePath({ strict, conversions, path }: JsonPath, variable: (name: string) => Zoning): boolean {
  let isMutable = conversions.some((method) => /^(date|time)/.test(method))
  const visit = ({ head, steps }: Path, current: Zoning): Zoning => {
    let zoning = head.kind === 'current' ? current : head.kind === 'variable' ? variable(head.name) : undefined
    if ('argument' in head) visit(head.argument, current)
    if ('left' in head) {
      const [left, right] = [visit(head.left, current), visit(head.right, current)]
      if (head.kind === 'compare' && left && right && (left !== right || left === 'either')) isMutable = true
    }
    for (const step of steps) {
      if (step.kind === 'filter') visit(step.condition, zoning)
      else if (step.kind === 'datetime')
        zoning = step.template === undefined ? 'either' : hasZone(step.template) ? 'zoned' : 'local'
      else if (step.kind === 'descendants') zoning = step.from > 0 ? undefined : zoning
      // A lax array accessor passes a scalar through.
      else if (strict || (step.kind !== 'elements' && step.kind !== 'anyElement')) zoning = undefined
      for (const { from, to } of step.kind === 'elements' ? step.ranges : [])
        for (const bound of to === undefined ? [from] : [from, to]) visit(bound, current)
    }
    return zoning
  }
  visit(path, undefined)
  return isMutable
}

const hasZone = (template: string): boolean => /TZ|OF/i.test(template.replace(/"[^"]*"/g, ''))
