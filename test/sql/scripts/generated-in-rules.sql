create table item (net int default 7, gone int, gross numeric(6, 1) generated always as (net * 1.25) stored);
alter table item drop column gone;
create table audit (event text, was numeric, now numeric, whole text);
create rule added as on insert to item do also insert into audit values ('insert', null, new.gross, new::text);
create rule changed as on update to item where new.gross <> old.gross
  do also insert into audit values ('update', old.gross, (select new.gross), new::text)

insert into item values (101);
insert into item values (2, default), (3, default);
insert into item select 5;
insert into item default values;
update item set net = 500 where net = 101;
update item set net = net, gross = default;
select * from audit order by 1, 3
