create role policy_ann; create role policy_bob; create role policy_group; grant policy_group to policy_bob; create role policy_all bypassrls;

create table note (id int primary key, owner name default current_user, text text, secret bool default false, shared int); grant all on note to public; create table member (id int, who name); grant select on member to public; insert into member values (1, 'policy_ann'), (1, 'policy_bob'), (2, 'policy_bob');
insert into note values (1, 'policy_ann', 'a', false, null), (2, 'policy_ann', 'b', true, 1), (3, 'policy_bob', 'c', false, 2), (4, 'policy_bob', 'd', true, 1), (5, 'nobody', 'e', false, 9);

alter table note enable row level security; select count(*) from note; set role policy_ann; select * from note; insert into note values (9, 'policy_ann'); reset role;

set role policy_ann; update note set text = 'x'; delete from note; reset role;

create policy own on note using (owner = current_user); create policy shared on note for select using (exists (select 1 from member m where m.id = note.shared and m.who = current_user)); create policy open on note as restrictive for select to policy_group using (not secret);

create policy own on note using (true);

create policy wrong on note for select with check (true);

create policy wrong on note for insert using (true);

create policy wrong on note using (id);

create policy wrong on note using (count(*) > 1);

create policy wrong on member to nobody_there using (true);

set role policy_ann; select id from note order by id; select id from note where id = 4; select row_security_active('note'); reset role;

set role policy_bob; select id from note order by id; select count(*), max(id) from note; select n.id, m.id from member m left join note n on n.shared = m.id order by 1, 2; select id from note where text > 'a' order by text limit 1; reset role;

set role policy_all; select count(*) from note; reset role;

set role policy_ann; insert into note values (10, 'policy_ann', 'mine') returning id; reset role;

set role policy_ann; insert into note values (11, 'policy_bob', 'not mine');

update note set owner = 'policy_bob' where id = 1;

update note set text = 'changed' returning id, text;

delete from note where id in (3, 4, 10) returning id;

insert into note (id, text) values (1, 'again') on conflict (id) do update set text = excluded.text returning id, text;

insert into note (id, text) values (3, 'again') on conflict (id) do update set text = excluded.text;

insert into note (id, text) values (4, 'again') on conflict (id) do nothing;

merge into note using (values (1), (20)) s (id) on note.id = s.id when matched then update set text = 'merged' when not matched then insert (id, text) values (s.id, 'new');

merge into note using (values (21)) s (id) on note.id = s.id when not matched then insert (id, owner) values (s.id, 'policy_bob');

merge into note using (values (4)) s (id) on note.id = s.id when matched then delete;

begin; select id from note order by id for update; commit;

reset role; set row_security = off; select count(*) from note; set role policy_ann; select count(*) from note;

reset row_security; reset role; create function tell(t text) returns bool language plpgsql as $$ begin raise notice '%', t; return true; end $$; set role policy_ann; select id from note where tell(text) and id in (2, 3, 5); select id from note where 1 / (id - 5) < 2 order by id; reset role;

create view all_notes as select id, text from note; create view my_notes with (security_invoker) as select id, text from note; grant all on all_notes, my_notes to public; set role policy_ann; select count(*) from all_notes; select count(*) from my_notes; update my_notes set text = 'by view' where id = 3; update all_notes set text = 'by view' where id = 3; reset role; select text from note where id = 3;

alter table note owner to policy_ann; set role policy_ann; select count(*) from note; alter table note force row level security; select count(*) from note; alter table note no force row level security; reset role;

prepare mine as select count(*) from note; execute mine; set role policy_bob; execute mine; reset role; create policy everything on note to policy_bob using (true); set role policy_bob; execute mine; reset role; execute mine;

alter policy everything on note to policy_group using (id < 3) with check (id > 100); alter policy everything on note rename to some; comment on policy some on note is 'some'; select policyname, permissive, roles, cmd, qual, with_check from pg_policies order by policyname;

alter policy missing on note using (true);

drop role policy_group;

drop table member;

alter table note drop column secret;

alter table note alter column id type bigint;

create table tree (id int, parent int); grant all on tree to public; alter table tree enable row level security; create policy up on tree using (exists (select 1 from tree t where t.id = tree.parent));

set role policy_bob; select * from tree;

reset role; drop policy if exists missing on note; drop policy if exists missing on nowhere; drop policy open on note; drop table member cascade; select policyname from pg_policies order by 1;

create table part (id int, who name) partition by list (id); create table part_1 partition of part for values in (1); create table part_2 partition of part default; insert into part values (1, 'policy_ann'), (2, 'policy_bob'), (3, 'policy_ann'); alter table part enable row level security; create policy p on part using (who = current_user); grant all on part to public; set role policy_ann; select * from part order by id; update part set id = id + 1 returning *;

insert into part values (5, 'policy_bob');

reset role; alter table note disable row level security; set role policy_bob; select count(*) from note; reset role; drop table note cascade; drop table part, tree; drop role policy_ann, policy_bob, policy_group, policy_all;

-- Nothing that could tell of a hidden row gets to see it.
create role policy_spy;
create table hidden (id int primary key, word text); insert into hidden values (1, 'a'), (2, '(');
create table listed as select 1 as id; create table unlisted as select 2 as id;
alter table hidden enable row level security; create policy p on hidden using (id not in (select id from unlisted));
create view barred with (security_barrier) as select * from hidden where id in (select id from listed);
create view barred_sorted with (security_barrier) as select * from hidden where id in (select id from listed) order by word;
create function told(word text) returns bool stable cost 0.001 language plpgsql as $$ begin assert word = 'a', word; return true; end $$;
create view spying with (security_barrier) as select * from barred where told(word);
grant all on hidden, listed, unlisted, barred, barred_sorted, spying to public; set role policy_spy

select id from hidden where told(word);
select id from (select id, told(word) as t from hidden) s where t;
select g, id from generate_series(1, 2) g left join hidden on id = g and told(word) order by 1;
select id from hidden left join listed using (id) where told(word);
select id from hidden, told(word);
select id from hidden x where exists (select from listed where told(x.word));
select id from hidden where 'a' ~ any (array[word]);
select g from generate_series(1, 2) g where exists (select from hidden where id = g and told(word));
update hidden set word = word where told(word);
delete from hidden where not told(word)

select id from barred where told(word);
select id from (select id, told(word) as t from barred) s where t;
select g, id from generate_series(1, 2) g left join barred on id = g and told(word) order by 1;
select id from barred left join listed using (id) where told(word);
select id from barred, told(word);
select id from barred x where exists (select from listed where told(x.word));
select id from barred where 'a' ~ any (array[word]);
select g from generate_series(1, 2) g where exists (select from barred where id = g and told(word));
update barred set word = word where told(word);
delete from barred where not told(word)

select id from barred_sorted where told(word); select id from spying; update spying set word = word

reset role; drop policy p on hidden; set role policy_spy; select id, word is null from listed left join hidden using (id)

reset role; drop owned by policy_spy; drop role policy_spy
