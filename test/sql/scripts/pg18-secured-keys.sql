create role lodger; create table house (id int primary key); create table flat (code text primary key, house int references house on delete cascade, n int, unique (house, n));
  create table lease (flat text references flat); insert into house values (1); insert into flat values ('secret', 1, 1), ('other', 1, 2); insert into lease values ('secret');
  alter table flat enable row level security; create policy blind on flat for update using (true); grant all on house, flat to lodger

set local role lodger; update flat set n = 7

set local role lodger; update flat set code = random()

drop owned by lodger; drop role lodger
