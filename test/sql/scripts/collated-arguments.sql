-- A collation follows its value into index proofs and parallel subqueries.
  create table word (id int primary key, w text); insert into word select i, (array['a', 'B', 'c'])[i % 3 + 1] from generate_series(1, 300) i;
  create index on word (id) where w > 'a'; create index on word (greatest(w, 'a')); create index on word ((w < 'b'));
  create domain english as text collate "en-x-icu"; create table bound (w english); insert into bound values ('a'); analyze word, bound; set enable_seqscan = off

create function above(x text) returns int8 language plpgsql as 'begin return (select count(*) from word where w > x); end';
  create function raised(x text) returns int8 language plpgsql as $$ begin return (select count(*) from word where greatest(w, x) = 'a'); end $$;
  create function declared() returns int8 language plpgsql as $$ declare x text collate "en-x-icu" := 'a'; begin return (select count(*) from word where w > x); end $$

select above('a'), above('a' collate "en-x-icu"), above('a'), raised('a'), raised(w), declared() from bound

prepare named (text) as select count(*) from word where w > $1 collate "en-x-icu"; prepare typed (english) as select count(*) from word where w > $1

execute named('a'); execute typed('a')

select count(*) from word where w > 'a' collate "en-x-icu"

reset enable_seqscan; set lattice.distributed_execution = 'on'

select count(*) from word where w > (select w::text from bound)

select count(*) from word where w > (select min(w) collate "en-x-icu" from word where id = 3)

execute typed('a')
