create role vault; create role chief; create role second; create role third; create table secret (); grant select on secret to vault;
  create view readers as select r, has_table_privilege(r, 'secret', 'select') from unnest(array['chief', 'second', 'third']) r;
  create procedure delegate() language sql as 'grant vault to chief with admin true; grant vault to second with admin true, inherit true granted by chief;
    grant vault to third with inherit true granted by second'; call delegate()

revoke vault from chief

revoke admin option for vault from chief

drop role chief

revoke admin option for vault from chief cascade; table readers

call delegate(); grant vault to third with set false; revoke vault from chief cascade; table readers

revoke vault from third; call delegate(); drop owned by second; table readers

grant all on secret to third; revoke update, delete, truncate on secret from third; select split_part(relacl[3]::text, '/', 1) from pg_class where relname = 'secret'

drop table secret; drop role third, second, chief, vault
