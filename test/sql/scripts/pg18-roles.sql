set transaction_timeout = '1h'; show transaction_timeout; reset transaction_timeout

create role payroll; create role desk; create role chief noinherit; create table pay (id int primary key); grant select on pay to payroll;
  create materialized view total as select count(*) from pay;
  create view members as select member::regrole::text, roleid::regrole::text, admin_option, inherit_option, set_option,
    pg_has_role(member, 'payroll', 'usage') u, pg_has_role(member, 'payroll', 'set') s, pg_has_role(member, 'payroll', 'member') m,
    has_table_privilege(member, 'pay', 'select') from pg_auth_members where member > 16383 order by 1, 2

grant payroll to desk with admin false, inherit false, set false; grant desk to chief with inherit true; table members

set session authorization desk; set role payroll

set session authorization desk; table pay

grant payroll to desk with inherit true; table members

create table own (); alter table own owner to desk; set role desk; alter table own owner to payroll

grant payroll to desk with set option, admin true; table members

revoke inherit option for payroll from desk; table members

revoke set option for payroll from desk; revoke admin option for payroll from desk; table members

revoke payroll from desk; grant payroll to desk; table members

grant payroll to desk with other true

grant maintain on pay, total to desk with grant option;
  select privilege_type, is_grantable from pg_class, aclexplode(relacl) where relname = 'pay' and grantee = 'desk'::regrole

set role desk; analyze pay; reindex table pay; reindex index pay_pkey; refresh materialized view total; begin; lock pay; commit; reset role

set role desk; table total

set role desk; grant maintain on pay to payroll; reset role; select has_table_privilege('payroll', 'pay', 'maintain')

revoke maintain on pay from desk

revoke all on pay from desk cascade; select has_table_privilege('desk', 'pay', 'maintain')

grant all on pay to desk; revoke truncate on pay from desk; select has_table_privilege('desk', 'pay', 'maintain')

revoke maintain on pay from desk; select has_table_privilege('desk', 'pay', 'maintain')

grant pg_maintain to desk; select has_table_privilege('desk', 'pay', 'maintain'), has_table_privilege('payroll', 'pay', 'maintain')

alter default privileges grant maintain on tables to payroll; create table later (); select has_table_privilege('payroll', 'later', 'maintain')

grant maintain (id) on pay to desk

grant maintain on schema public to desk

drop owned by payroll, desk, chief; drop role payroll, desk, chief
