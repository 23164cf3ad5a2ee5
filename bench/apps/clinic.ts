/** Scheduling for many clinics in one database: ranges, collated names, row security, partitions and triggers. */
import { type Case, placeholders, times } from './cases.ts'

const patients = 40_000
const doctors = 200
const hour = (n: number): string => new Date(Date.UTC(2025, 0, 1) + n * 3_600_000).toISOString()

export const clinic: Case[] = [
  {
    name: 'load',
    once: true,
    sql: `create extension btree_gist;
      create table doctor (id int primary key, clinic int not null, name text not null, skills int[] not null);
      create table patient (id uuid primary key, number int not null unique, clinic int not null, surname text collate "de-x-icu" not null,
        born date not null, phone text, chart text, changed timestamptz);
      create table leave (id int primary key, doctor int not null references doctor, days daterange not null);
      create table reading (patient int not null, taken timestamptz not null, kind smallint not null, value float8 not null) partition by range (taken);
      ${times(52, (n) => `create table reading_${n} partition of reading for values from ('${hour(n * 168)}') to ('${hour(n * 168 + 168)}');`).join('')}
      insert into doctor select n, n % 20, 'Doctor ' || n, array[n % 7, 7 + n % 11] from generate_series(1, ${doctors}) n;
      insert into patient select md5('p' || n)::uuid, n, n % 20, (array['Ä', 'a', 'B', 'Ö', 'o', 'Z', 'm'])[1 + n % 7] || translate(left(md5(n::text), 9), '0123456789', 'ghiklnrstü'),
        date '1940-01-01' + (n * 17) % 29000, '+49 (30) ' || 1000000 + n * 13, repeat(md5(n::text), 12) from generate_series(1, ${patients}) n;
      insert into leave select n, 1 + n % ${doctors}, daterange(date '2000-01-01' + n / 3, date '2000-01-01' + n / 3 + 1 + n % 14) from generate_series(1, 30000) n;
      insert into reading select 1 + n % 2000, timestamptz '2025-01-01Z' + n * interval '200 sec', n % 5, (n * 31 % 1000) / 8.0
        from generate_series(0, 149999) n`,
  },
  {
    name: 'load under an exclusion constraint',
    once: true,
    sql: `create table visit (id bigserial primary key, doctor int not null references doctor, patient uuid not null references patient,
        during tstzrange not null, state text not null default 'booked', exclude using gist (doctor with =, during with &&));
      insert into visit (doctor, patient, during) select 1 + n % ${doctors}, md5('p' || 1 + n * 7 % ${patients})::uuid,
        tstzrange(timestamptz '2025-01-01Z' + n / ${doctors} * interval '1 hour', timestamptz '2025-01-01Z' + n / ${doctors} * interval '1 hour' + interval '40 min')
        from generate_series(0, 39999) n`,
  },
  {
    name: 'build indexes',
    once: true,
    sql: `create index on patient (surname); create index on patient (clinic, born); create index on visit (patient);
      create index on leave using gist (days); create index on reading (patient, taken)`,
  },
  {
    name: 'create functions',
    untimed: true,
    sql: `create function touch() returns trigger language plpgsql as $$ begin new.changed := now(); return new; end $$;
      create trigger touch before update on patient for each row execute function touch();
      create function check_digit(number int) returns int language plpgsql immutable as $$
        declare digits text := number::text; total int := 0; digit int;
        begin
          for place in 1..length(digits) loop
            digit := substr(digits, place, 1)::int;
            if place % 2 = 0 then digit := digit * 2; end if;
            total := total + digit / 10 + digit % 10;
          end loop;
          return (10 - total % 10) % 10;
        end $$;
      create function longest_gap(who int) returns interval language plpgsql stable as $$
        declare one record; previous timestamptz; longest interval := '0';
        begin
          for one in select lower(during) as starts, upper(during) as ends from visit where doctor = who order by 1 loop
            if one.starts - previous > longest then longest := one.starts - previous; end if;
            previous := one.ends;
          end loop;
          return longest;
        end $$;
      create function current_clinic() returns int language sql stable as $$ select current_setting('app.clinic')::int $$;
      create role reception; grant select on patient, visit to reception;
      alter table patient enable row level security;
      create policy own on patient using (clinic = current_clinic())`,
  },
  { name: 'vacuum', untimed: true, sql: 'vacuum analyze' },
  { name: 'checkpoint', untimed: true, sql: 'checkpoint' },

  {
    name: "a doctor's day",
    sql: (i) => [
      `select v.during, p.surname from visit v join patient p on p.id = v.patient
        where doctor = $1 and during && tstzrange($2, $3) order by lower(during)`,
      [1 + (i % doctors), hour(i % 190), hour((i % 190) + 8)],
    ],
  },
  {
    name: 'ranges that contain a day',
    sql: (i) => ["select doctor from leave where days @> date '2001-01-01' + $1::int", [(i * 7) % 9000]],
  },
  {
    name: 'free doctors',
    sql: (i) => [
      `select id from doctor d where clinic = $1 and skills @> array[$2::int]
        and not exists (select from visit where doctor = d.id and during && tstzrange($3, $3::timestamptz + interval '15 min'))`,
      [i % 20, i % 7, hour((i % 190) + 0.7)],
    ],
  },
  {
    name: 'page of collated names',
    sql: (i) => [
      'select number, surname from patient where surname > $1 order by surname limit 30',
      ['abmoz'[i % 5] + 'ghikl'[i % 4]],
    ],
  },
  { name: 'sort collated names', sql: 'select surname from patient where clinic = 3 order by surname desc, number' },
  {
    name: 'birthdays',
    sql: (i) => [
      'select count(*) from patient where extract(month from born) = $1 and extract(day from born) = $2',
      [1 + (i % 12), 1 + (i % 28)],
    ],
  },
  {
    name: 'age groups',
    sql: `select case when age(date '2026-01-01', born) < interval '18 years' then 'child' when born > '1961-01-01' then 'adult' else 'senior' end,
      count(*) from patient group by 1`,
  },
  {
    name: 'find a phone number',
    sql: (i) => [
      "select number from patient where regexp_replace(phone, '\\D', '', 'g') = $1",
      [`4930${1_000_013 + i * 13}`],
    ],
  },
  {
    name: 'either of two keys',
    sql: (i) => [
      "select number from patient where number = $1 or (clinic = $2 and born = date '1940-01-01' + $1::int)",
      [1 + (i % 20_000), i % 20],
    ],
  },
  {
    name: 'rows by a list of UUIDs',
    sql: (i) => [
      `select id, state from visit where patient in (${times(30 + (i % 30), (k) => `md5($${k + 1})::uuid`)})`,
      times(30 + (i % 30), (k) => `p${1 + ((i + k * 71) % patients)}`),
    ],
  },
  {
    name: 'a week of readings',
    sql: (i) => [
      'select taken, value from reading where patient = $1 and taken >= $2 and taken < $3 order by taken',
      [1 + (i % 2000), hour((i * 24) % 8000), hour(((i * 24) % 8000) + 168)],
    ],
  },
  {
    name: 'latest reading in any partition',
    sql: (i) => ['select * from reading where patient = $1 order by taken desc limit 1', [1 + (i % 2000)]],
  },
  {
    name: 'latest reading of each patient',
    sql: 'select sum(value) from (select distinct on (patient) value from reading order by patient, taken desc) t',
  },
  {
    name: 'moving average',
    sql: `select count(*) from (select value, avg(value) over (partition by patient order by taken rows 4 preceding) mean from reading) t
      where value > mean + 20`,
  },
  {
    name: 'calendar without gaps',
    sql: `select day, count(v.id) from generate_series(timestamptz '2025-01-01Z', '2025-01-14Z', '1 day') day
      left join visit v on date_trunc('day', lower(during)) = day group by 1`,
  },
  {
    name: 'patients seen by one clinic only',
    sql: `select count(*) from (select patient from visit join doctor d on d.id = doctor where clinic = 1
      except select id from patient where clinic = 1) t`,
  },
  { name: 'check digits', sql: 'select sum(check_digit(number)) from patient' },
  { name: 'loop over a query', sql: (i) => ['select longest_gap($1)::text', [1 + (i % doctors)]] },
  {
    name: 'rows as JSON',
    sql: (i) => [
      'select json_agg(t order by number) from (select number, surname, born, phone from patient where clinic = $1) t',
      [i % 20],
    ],
  },
  { name: 'become the reception', untimed: true, sql: "set app.clinic = '4'; set role reception" },
  {
    name: 'page under row security',
    sql: (i) => [
      "select number from patient where born >= date '1950-01-01' + $1::int order by born, number limit 20",
      [i % 9000],
    ],
  },
  { name: 'count under row security', sql: 'select count(*) from visit v join patient p on p.id = v.patient' },
  { name: 'become the owner', untimed: true, sql: 'reset role' },

  {
    name: 'book a visit',
    sql: (i) => [
      'insert into visit (doctor, patient, during) values ($1, md5($2)::uuid, tstzrange($3, $4)) returning state',
      [1 + (i % doctors), `p${1 + (i % patients)}`, hour(300 + i), hour(300.5 + i)],
    ],
  },
  {
    name: 'update beside an exclusion constraint',
    sql: (i) => [
      'update visit set state = $2 where id between $1 and $1 + 199',
      [1 + ((i * 200) % 39_000), `state ${i}`],
    ],
  },
  {
    name: 'BEFORE trigger',
    sql: (i) => [
      "update patient set phone = phone || '' where number between $1 and $1 + 499",
      [1 + ((i * 500) % 39_000)],
    ],
  },
  {
    name: 'insert into partitions',
    sql: (i) => [
      `insert into reading values ${times(100 + (i % 20), (k) => `(${placeholders(4, 4 * k + 1)})`)}`,
      times(100 + (i % 20), (k) => [1 + k, hour(8400 + (i % 300)), 1, k / 4]).flat(),
    ],
  },
]
