/** The objects of the postgis extension that are written in SQL. Dumps, shp2pgsql and GDAL use them. */

/** WGS 84, Web Mercator, NAD83, ETRS89, some national grids, and the UTM zones. Tools number their own after 900913. */
const knownSrids = `select unnest('{2056,2154,3035,3857,4258,4269,4326,4979,27700,28992}'::int[])
  union all select generate_series(25828, 25838) union all select generate_series(26901, 26923)
  union all select generate_series(32601, 32660) union all select generate_series(32701, 32760) union all select 900913`

/** Selects the rows of spatial_ref_sys that users added, for pg_dump. */
export const customSrids = `WHERE srid NOT IN (${knownSrids.replace(/\s+/g, ' ')})`

function columnsView(type: 'geometry' | 'geography', schema: string): string {
  const shape = `${schema}.postgis_typmod_type(a.atttypmod)`
  return `create view ${schema}.${type}_columns as
    select current_database()::varchar(256) as f_table_catalog, n.nspname as f_table_schema, c.relname as f_table_name,
      a.attname as f_${type}_column, coalesce(${schema}.postgis_typmod_dims(a.atttypmod), 2) as coord_dimension,
      ${schema}.postgis_typmod_srid(a.atttypmod) as srid,
      ${type === 'geometry' ? `regexp_replace(upper(${shape}), 'ZM?$', '')::varchar(30)` : shape} as type
    from pg_attribute a join pg_class c on c.oid = a.attrelid join pg_namespace n on n.oid = c.relnamespace
    where a.atttypid = '${schema.replaceAll("'", "''")}.${type}'::regtype and not a.attisdropped and c.relkind in ('r', 'v', 'm', 'p')
      and has_table_privilege(c.oid, 'select')`
}

/** By the name of a relation or function: the statements that create it in the quoted schema. */
export function postgisObjects(schema: string): Record<string, string> {
  const column =
    'column_name varchar, new_srid integer, new_type varchar, new_dim integer, use_typmod boolean default true'
  let tag = '$body$'
  while (schema.includes(tag)) tag = `$_${tag.slice(1)}`
  const addColumn = `create function ${schema}.addgeometrycolumn`
  const call = `return ${schema}.addgeometrycolumn`
  const passed = 'table_name, column_name, new_srid, new_type, new_dim, use_typmod'
  return {
    spatial_ref_sys: `create table ${schema}.spatial_ref_sys (srid integer primary key, auth_name varchar(256),
        auth_srid integer, srtext varchar(2048), proj4text varchar(2048));
      insert into ${schema}.spatial_ref_sys select srid, 'EPSG', srid from (${knownSrids}) known (srid);
      grant select on ${schema}.spatial_ref_sys to public`,
    geometry_columns: `${columnsView('geometry', schema)}; grant select on ${schema}.geometry_columns to public`,
    geography_columns: `${columnsView('geography', schema)}; grant select on ${schema}.geography_columns to public`,
    addgeometrycolumn: `${addColumn}(catalog_name varchar, schema_name varchar, table_name varchar, ${column})
      returns text language plpgsql strict as ${tag}
      declare
        target text := concat(quote_ident(nullif(schema_name, '')) || '.', quote_ident(table_name));
        shape text := case when new_dim = 4 then regexp_replace(upper(new_type), 'Z?M?$', '') || 'ZM'
          when new_dim = 3 and new_type !~* '[ZM]$' then new_type || 'Z' else new_type end;
      begin
        if new_dim not between 2 and 4 or new_type !~* '^[a-z]+$' then
          raise invalid_parameter_value using message = format('invalid geometry type %s with %s dimensions', new_type, new_dim);
        end if;
        execute format('alter table %s add column %I %s(%s, %s)', target, column_name, '${schema.replaceAll("'", "''")}.geometry', shape, greatest(new_srid, 0));
        return format('%s.%s SRID:%s TYPE:%s DIMS:%s ', target, column_name, greatest(new_srid, 0), new_type, new_dim);
      end ${tag};
      ${addColumn}(schema_name varchar, table_name varchar, ${column}) returns text strict ${call}('', schema_name, ${passed});
      ${addColumn}(table_name varchar, ${column}) returns text strict ${call}('', '', ${passed})`,
  }
}
