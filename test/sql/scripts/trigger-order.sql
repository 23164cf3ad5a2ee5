-- AFTER triggers fire row by row and by name, also when deferred.
  create table log (n serial, entry text); create table t (id int primary key); create table child (id int references t on delete cascade);
  create function note() returns trigger language plpgsql as $$ begin insert into log (entry) values (concat(tg_name, coalesce(new.id, old.id))); return null; end $$;
  create function fired() returns text language sql as $$ with gone as (delete from log returning *) select string_agg(entry, ' ' order by n) from gone $$

create trigger a after insert or update on t for each row execute function note();
  create trigger b after insert on t for each row when (new.id % 3 > 0) execute function note();
  create trigger s after insert on t execute function note();
  create constraint trigger c after insert on t initially deferred for each row execute function note();
  create constraint trigger d after insert on t initially deferred for each row execute function note();
  create constraint trigger e after insert on child initially deferred for each row execute function note();
  create trigger f after delete on child for each row execute function note(); create trigger g after delete on child for each row execute function note()

insert into t select generate_series(1, 9, 2)

select fired()

begin; insert into t select generate_series(1, 8) on conflict (id) do update set id = excluded.id; select fired()

savepoint p; set constraints d immediate; select fired(); rollback to p; set constraints c immediate; select fired()

commit; select fired()

create function adopt() returns trigger language plpgsql as 'begin insert into child values (new.id - 10); return new; end';
  create trigger adopt after insert on t for each row execute function adopt()

insert into t select generate_series(11, 14)

select fired()

delete from t where id in (1, 3); select fired()
