create role books; create role lead; create role deputy; create role aide; create table ledger (id int primary key); grant select on ledger to books;
  grant books to lead, deputy with admin option;
  create view aides as select bool_or(admin_option) a, bool_or(inherit_option) i, bool_or(set_option) s, pg_has_role('aide', 'books', 'set') may_set,
    has_table_privilege('aide', 'ledger', 'select') from pg_auth_members where pg_get_userbyid(member) = 'aide'

grant books to aide with inherit true, set false granted by lead; grant books to aide with admin option, inherit false granted by deputy; table aides

grant books to aide with inherit true granted by lead

set local client_min_messages = error; revoke books from aide; table aides

set role deputy; revoke books from aide granted by lead

set role deputy; grant books to aide with set true granted by lead

set role deputy; revoke set option for books from aide; reset role; table aides

set role deputy; revoke books from aide; reset role; table aides

grant books to aide; revoke books from aide granted by lead; table aides

set role lead; grant books to aide with inherit false, set false; reset role; table aides

revoke books from aide; table aides

revoke books from aide granted by lead; table aides

set role lead; grant books to aide; grant books to aide with inherit false; reset role; table aides

revoke books from aide granted by lead; grant books to aide with set false; alter role aide noinherit; table aides

alter table ledger owner to lead; create materialized view sums as select 1; alter table sums owner to lead;
  revoke maintain on ledger, sums from lead; select has_table_privilege('lead', 'ledger', 'maintain'), has_table_privilege('lead', 'ledger', 'select')

set role lead; reindex table ledger

set role lead; reindex index ledger_pkey

set role lead; refresh materialized view sums

set role lead; analyze ledger; reset role

alter table ledger owner to deputy; select has_table_privilege('deputy', 'ledger', 'maintain')

grant all on ledger to deputy; grant maintain on sums to lead; select has_table_privilege('deputy', 'ledger', 'maintain'), has_table_privilege('lead', 'sums', 'maintain')

alter default privileges for role lead revoke maintain on tables from lead; grant create on schema public to lead;
  set role lead; create table made (); reset role; select has_table_privilege('lead', 'made', 'maintain')

drop view aides; drop owned by books, lead, deputy, aide; drop role aide, books, lead, deputy
