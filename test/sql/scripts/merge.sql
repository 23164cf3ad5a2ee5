create table stock (id int primary key, name text not null default 'none', n int check (n >= 0), made timestamp default '2020-01-01'); create table delivery (id int, n int, name text);
insert into stock values (1, 'a', 10), (2, 'b', 20), (3, 'c', 0); insert into delivery values (1, 5, 'x'), (2, -20, 'y'), (4, 7, 'z'), (5, 0, 'w');

merge into stock s using delivery d on s.id = d.id
when matched and s.n + d.n = 0 then delete
when matched then update set n = s.n + d.n, name = d.name || s.name
when not matched and d.n > 0 then insert (id, n) values (d.id, d.n)
when not matched then do nothing;

select * from stock order by id;

merge into stock using (values (1, 'one'), (9, 'nine')) v(id, name) on stock.id = v.id when not matched then insert values (v.id, v.name, default) when matched then update set (name, n) = (v.name, default);

select * from stock order by id;

merge into stock s using generate_series(1, 3) g on s.id = g when matched then delete; select count(*) from stock;

with x as (select 4 as id) merge into stock using x on x.id = stock.id when matched and exists (select from delivery d where d.id = stock.id) then update set n = (select sum(n) from delivery) + stock.n; select id, n from stock order by id;

merge into stock s using (values (4), (4)) v(id) on s.id = v.id when matched then update set n = 1;

merge into stock s using (values (20), (20)) v(id) on s.id = v.id when not matched then insert (id) values (v.id);

merge into stock s using (values (4, -5)) v(id, n) on s.id = v.id when matched then update set n = v.n;

merge into stock s using delivery d on true when matched then delete when matched then do nothing;

merge into stock s using stock s on true when matched then delete;

merge into stock s using delivery d on s.id = d.id when not matched and s.n > 1 then do nothing;

merge into stock s using delivery d on s.id = d.id when not matched then insert (id) values (1, 2);

merge into stock s using delivery d on s.id = d.id when matched then update set nothing = 1;

create view v as select * from stock;

create table empty (like delivery); merge into stock s using empty d on s.id = d.id when matched then delete when not matched then insert default values;

create function said() returns trigger language plpgsql as $$ begin raise notice '% % % % %', tg_when, tg_level, tg_op, old.id, new.id; if tg_op = 'DELETE' then return old; end if; return new; end $$;
create trigger a before insert or update or delete on stock for each row execute function said(); create trigger b after insert or update or delete on stock for each row execute function said(); create trigger c before insert or update or delete on stock execute function said(); create trigger d after insert or update or delete on stock execute function said();

merge into stock s using (values (4, 1), (30, 2)) v(id, n) on s.id = v.id when matched then update set n = v.n when not matched then insert (id, n) values (v.id, v.n);

merge into stock s using (values (4, 1)) v(id, n) on s.id = v.id when matched and v.n = 2 then update set n = v.n when matched then delete;

create table part (id int primary key, stock int references stock on delete cascade); insert into part values (1, 30), (2, 9); merge into stock s using part p on p.stock = s.id and p.id = 1 when matched then delete; select * from part;

merge into part using (values (7, 777)) v(id, stock) on part.id = v.id when not matched then insert values (v.id, v.stock);

do $$ declare n int; begin merge into part using (values (2)) v(id) on part.id = v.id when matched then update set stock = null; get diagnostics n = row_count; raise notice '% %', n, found; end $$;
