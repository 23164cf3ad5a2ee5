-- A new column's sequence takes the default privileges of the table's owner, whoever adds it.
create role ledger_owner;
create role ledger_reader;
create table ledger (id int primary key);
alter table ledger owner to ledger_owner;
alter default privileges grant update on sequences to ledger_reader;
alter default privileges for role ledger_owner grant select on sequences to ledger_reader;
alter table ledger add n serial;
select relacl from pg_class where relname = 'ledger_n_seq'

-- An index keeps its table's owner.
alter index ledger_pkey owner to ledger_reader;
select relowner::regrole from pg_class where relname = 'ledger_pkey'

-- A type keeps its owner from being dropped.
drop owned by ledger_reader;
create type side as enum ('debit');
create domain cents as int;
create type entry as (n int);
alter type side owner to ledger_reader;
alter domain cents owner to ledger_reader;
alter type entry owner to ledger_reader

drop role ledger_reader

drop owned by ledger_reader, ledger_owner;
drop role ledger_reader, ledger_owner

-- The OID of a missing role or schema reads back from its text.
select 24::regrole::text::regrole, 24::regnamespace::text::regnamespace
