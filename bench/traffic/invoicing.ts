/** A multi-tenant invoicing service: every request sets its tenant, row security filters, and triggers keep totals and an audit log. */
import type { Query, Random, Request, WebApplication } from '../apps/tracker.ts'

const [tenants, invoices] = [200, 80_000]

function ofTenant(weight: number, run: (query: Query, invoice: number, random: Random) => Promise<unknown>): Request {
  return {
    weight,
    async run(query, random): Promise<void> {
      const invoice = random(invoices)
      await query('begin')
      await query("select set_config('role', 'clerk', true), set_config('app.tenant', $1, true)", invoice % tenants)
      await run(query, invoice, random)
      await query('commit')
    },
  }
}

export const invoicing: WebApplication = {
  setup: [
    `create role clerk;
    create function tenant() returns int language sql stable as $$ select current_setting('app.tenant')::int $$;
    create table customer (id int primary key, tenant int not null, name text);
    create table invoice (id int primary key, tenant int not null, customer int references customer, status text, total numeric(12, 2), updated timestamptz default now());
    create table line (id bigserial primary key, tenant int not null default tenant(), invoice int references invoice, product text, amount numeric(10, 2));
    create table audit (id bigserial primary key, tenant int not null, invoice int, state jsonb)`,
    `insert into customer select n, n % ${tenants}, 'Customer ' || n from generate_series(0, 9999) n;
    insert into invoice select n, n % ${tenants}, n % 10000, (array['draft', 'sent', 'paid'])[1 + n % 3], 0, now() - n * interval '1 min' from generate_series(0, ${invoices - 1}) n`,
    `insert into line (tenant, invoice, product, amount) select n % ${tenants}, n % ${invoices}, 'Product ' || n % 997, n % 500 / 4.0 from generate_series(0, ${3 * invoices - 1}) n`,
    `create index on invoice (tenant, updated); create index on invoice (customer); create index on line (invoice);
    create function add_to_total() returns trigger language plpgsql as $$ begin update invoice set total = total + new.amount where id = new.invoice; return null; end $$;
    create function record_change() returns trigger language plpgsql as $$ begin
      new.updated := now(); insert into audit (tenant, invoice, state) values (new.tenant, new.id, to_jsonb(old)); return new; end $$;
    create trigger total after insert on line for each row execute function add_to_total();
    create trigger audit before update on invoice for each row execute function record_change();
    grant all on all tables in schema public to clerk; grant all on all sequences in schema public to clerk`,
    ...['customer', 'invoice', 'line', 'audit'].map(
      (table) =>
        `alter table ${table} enable row level security; create policy own on ${table} using (tenant = tenant())`,
    ),
    'vacuum analyze',
    'checkpoint',
  ],
  requests: {
    list: ofTenant(4, (query) =>
      query(
        'select i.*, c.name from invoice i join customer c on c.id = i.customer order by updated desc limit $1',
        20,
      ),
    ),
    show: ofTenant(6, async (query, id) => {
      const [{ customer }] = await query('select * from invoice where id = $1', id)
      await query('select * from line where invoice = $1 order by id', id)
      await query('select status, sum(total) from invoice where customer = $1 group by 1', customer)
    }),
    add: ofTenant(3, (query, id, random) =>
      query('insert into line (invoice, product, amount) values ($1, $2, $3) returning id', id, 'Extra', random(100)),
    ),
    send: ofTenant(2, (query, id) => query('update invoice set status = $2 where id = $1', id, 'sent')),
  },
  report:
    'select i.customer, count(distinct l.product), sum(l.amount) from invoice i join line l on l.invoice = i.id group by 1 order by 3 desc limit 10',
}
