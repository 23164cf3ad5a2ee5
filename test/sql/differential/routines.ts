/** Random PL/pgSQL and SQL functions that compute: loops, labels, NULLs, overflows, and statements that only the interpreter runs. */
import type { Draw } from './random.ts'

const integers = ['a', 'b', 'n', 'm']

class Routine {
  readonly #draw: Draw
  readonly #labels: string[] = []
  readonly #counters: string[] = []
  #names = 0

  constructor(draw: Draw) {
    this.#draw = draw
  }

  integer(depth = 2, names = [...integers, ...this.#counters]): string {
    const draw = this.#draw
    if (depth === 0) return draw.chance(0.75) ? draw.of(names) : draw.of(['0', '1', '2', '3', '7', '7', '1000'])
    const sub = () => this.integer(depth - 1, names)
    return draw.of([
      sub,
      () => `(${sub()} ${draw.of(['+', '+', '-', '-', '*'])} ${sub()})`,
      () => `(${sub()} ${draw.of(['/', '%'])} ${draw.chance(0.9) ? draw.of(['2', '5']) : draw.of(names)})`,
      () => `coalesce(${sub()}, ${sub()})`,
      () => `nullif(${sub()}, 2)`,
      () => `(case when ${this.test(depth - 1, names)} then ${sub()} else ${sub()} end)`,
      () => `(case ${draw.of(names)} when 1 then ${sub()} when 2 then 0 end)`,
      () => `length(${sub()}::text)`,
    ])()
  }

  test(depth = 1, names = [...integers, ...this.#counters]): string {
    const draw = this.#draw
    const sub = () => this.test(depth - 1, names)
    if (depth > 0 && draw.chance(0.5))
      return draw.chance(0.2) ? `not (${sub()})` : `(${sub()} ${draw.of(['and', 'or'])} ${sub()})`
    const left = this.integer(depth, names)
    return draw.chance(0.15)
      ? `${left} is ${draw.of(['', 'not '])}null`
      : `${left} ${draw.of(['<', '>', '=', '<>'])} ${draw.of(names)}`
  }

  statements(depth: number): string {
    return this.#draw.times(1, 3, () => this.#statement(depth)).join(' ')
  }

  #statement(depth: number): string {
    const draw = this.#draw
    const assign = () => `${draw.of(integers)} := ${this.integer()};`
    const simple = [
      assign,
      assign,
      () => `trace := right(trace || coalesce(${this.integer(1)}::text, '-'), 40);`,
      () => `price := price + ${this.integer(1)} / 3.0;`,
      () => `list[1 + abs(${this.integer(0)}) % 3] := ${this.integer(1)};`,
      () => 'trace := trace || found::int;',
      () =>
        `if ${this.test()} then ${draw.of(['select m + 1 into m;', "raise exception 'at %', n;", 'return trace;'])} end if;`,
      ...this.#labels.map(
        (label) => () => `${draw.of(['exit', 'continue'])} ${draw.of([label, ''])} when ${this.test()};`,
      ),
    ]
    if (depth === 0 || draw.chance(0.45)) return draw.of(simple)()
    const body = () => this.statements(depth - 1)
    const name = `v${this.#names++}`
    const loop = (head: string, first = '') => {
      this.#labels.push(`l${name}`)
      if (head.startsWith('for v')) this.#counters.push(name)
      const text = `<<l${name}>> ${head} loop ${first} ${body()} end loop;`
      if (head.startsWith('for v')) this.#counters.pop()
      this.#labels.pop()
      return text
    }
    return draw.of([
      () => `if ${this.test()} then ${body()} elsif ${this.test()} then ${body()} else ${body()} end if;`,
      () =>
        `case ${this.integer(1)} % 3 when 0, 1 then ${body()} ${draw.chance(0.9) ? `else ${body()}` : ''} end case;`,
      () => loop(`for ${name} in ${draw.of(['1..4', 'reverse 5..1 by 2', '3..2', '1..coalesce(a, 1) % 5'])}`),
      () => `declare ${name} int := 0; begin ${loop(`while ${name} < 3`, `${name} := ${name} + 1;`)} end;`,
      () => loop('foreach m in array list'),
      () =>
        `declare r record; begin ${loop(`for r in select g, ${draw.of(['b', 'a::int8'])} as h from generate_series(1, 5) g`, 'n := r.g + r.h;')} end;`,
      () => `declare n int ${draw.of(['', 'not null'])} := coalesce(b, 1); begin ${body()} end;`,
      () => `begin ${body()} exception when others then trace := trace || sqlstate; end;`,
    ])()
  }
}

/** A script that creates a function and calls it for several rows. */
export function routineScript(draw: Draw): string {
  const routine = new Routine(draw)
  const definition = draw.chance(0.15)
    ? `returns int language sql ${draw.of(['', 'strict'])} immutable as $$ select ${routine.integer(3, ['a', 'b'])} $$`
    : `returns text language plpgsql as $$
        declare n int := 1; m int; trace text := ''; price numeric(7, 2) := 0; list int[] := '{1,2}';
        begin ${routine.statements(3)} return concat_ws(' ', a, b, n, m, trace, price, list, found); end $$`
  return `begin; create function drawn(a int, b int) ${definition};
    select g, drawn(nullif(g, 4), nullif(g * 5 % 7 - 2, 3)) from generate_series(1, 8) g order by g; rollback`
}
