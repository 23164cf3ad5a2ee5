/** The cluster's roles, with their attributes and memberships. */
import { column } from '../ui/table.tsx'
import { ViewTable } from './view-table.tsx'

const rolesSql = `select rolname, rolcanlogin, nullif(rolconnlimit, -1) as connections, rolvaliduntil::text as valid_until,
    nullif(concat_ws(', ', case when rolsuper then 'superuser' end, case when rolcreaterole then 'create role' end,
      case when rolcreatedb then 'create database' end, case when rolreplication then 'replication' end,
      case when rolbypassrls then 'bypass row security' end, case when not rolinherit then 'no inherit' end), '') as attributes,
    (select string_agg(pg_get_userbyid(roleid), ', ' order by pg_get_userbyid(roleid))
      from pg_auth_members where member = r.oid) as member_of
  from pg_roles r where rolname !~ '^pg_' order by 1`

export function RolesPage() {
  return (
    <ViewTable
      title="Roles"
      sql={rolesSql}
      empty="There are no roles."
      columns={[
        column('Name', 'rolname'),
        column('Can log in', 'rolcanlogin'),
        column('Attributes', 'attributes'),
        column('Member of', 'member_of'),
        column('Connection limit', 'connections', 'number'),
        column('Password valid until', 'valid_until'),
      ]}
    />
  )
}
