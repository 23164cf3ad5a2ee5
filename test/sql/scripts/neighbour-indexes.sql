create table early (id int); create index on early using hnsw (id);

create index on early using ivfflat (id);

create extension vector; set client_min_messages = warning;

select amname, amhandler::text, amtype from pg_am where amname in ('hnsw', 'ivfflat') order by 1;

select amname, opcname, opcintype::regtype, opcdefault, opfname from pg_opclass c join pg_am a on a.oid = opcmethod join pg_opfamily f on f.oid = opcfamily where opcintype = 'vector'::regtype order by 1, 2;

select amname, opfname, amopstrategy, amoppurpose, amopopr::regoperator, amopsortfamily::regclass is null from pg_amop o join pg_opfamily f on f.oid = amopfamily join pg_am a on a.oid = amopmethod where amoplefttype = 'vector'::regtype order by 1, 2, 3;

select amname, opfname, amprocnum, (select proname from pg_proc where oid = amproc) from pg_amproc p join pg_opfamily f on f.oid = amprocfamily join pg_am a on a.oid = opfmethod where amproclefttype = 'vector'::regtype order by 1, 2, 3;

select pg_describe_object(classid, objid, 0) from pg_depend where deptype = 'e' and refobjid = (select oid from pg_extension where extname = 'vector') and pg_describe_object(classid, objid, 0) !~ 'halfvec' order by pg_describe_object(classid, objid, 0) collate "C"; select pg_identify_object(2601, oid, 0) from pg_am where amname in ('btree', 'hnsw') order by 1;

create table item (id int primary key, embedding vector(3), loose vector, title text);

create index on item using hnsw (embedding);

create index on item using hnsw (title vector_l2_ops);

create index on item using hnsw (title);

create index on item using hnsw (embedding vector_ops);

create index on item using ivfflat (embedding nothing_ops);

create index on item using hnsw (embedding vector_l2_ops) with (m = 1);

create index on item using hnsw (embedding vector_l2_ops) with (m = 101);

create index on item using hnsw (embedding vector_l2_ops) with (ef_construction = 3);

create index on item using hnsw (embedding vector_l2_ops) with (ef_construction = 1001);

create index on item using hnsw (embedding vector_l2_ops) with (lists = 10);

create index on item using hnsw (embedding vector_l2_ops) with (fillfactor = 60);

create index on item using ivfflat (embedding) with (lists = 0);

create index on item using ivfflat (embedding) with (lists = 32769);

create index on item using ivfflat (embedding) with (lists = a);

create index on item using ivfflat (embedding) with (m = 5);

create index on item using btree (id) with (lists = 5);

create unique index on item using hnsw (embedding vector_l2_ops);

create index on item using hnsw (embedding vector_l2_ops, embedding vector_ip_ops);

create index on item using hnsw (embedding vector_l2_ops desc);

create index on item using ivfflat (embedding nulls first);

create index on item using hnsw (embedding vector_l2_ops) include (id);

create index cosine on item using hnsw (embedding vector_cosine_ops) with (m = 16, ef_construction = 64); create index lists on item using ivfflat (embedding vector_l2_ops) with (lists = 100); create index product on item using ivfflat (embedding vector_ip_ops); create index later on item using hnsw (embedding vector_l2_ops) where id > 3; create index loosely on item using hnsw ((loose::vector(2)) vector_l2_ops);

select indexdef from pg_indexes where tablename = 'item' order by 1; select relname, reloptions, amname from pg_class c join pg_am a on a.oid = relam where relname in ('cosine', 'lists', 'later') order by 1;

alter index cosine set (m = 20); alter index cosine reset (ef_construction); select reloptions from pg_class where relname = 'cosine';

alter index cosine set (m = 1000);

alter index cosine set (lists = 10);

show hnsw.ef_search; show ivfflat.probes; set hnsw.ef_search = 200; set ivfflat.probes = 10; show hnsw.ef_search; show ivfflat.probes; reset hnsw.ef_search; reset ivfflat.probes;

set hnsw.ef_search = 0;

set hnsw.ef_search = 1001;

set ivfflat.probes = 0;

set ivfflat.probes = 32769;

insert into item select i, ('[' || i || ',' || i % 7 || ',' || -i % 3 || ']')::vector, case when i % 2 = 0 then ('[' || i || ',1]')::vector end, 't' || i from generate_series(1, 40) i; insert into item (id) values (41), (42);

insert into item (id, embedding) values (50, '[1,2]');

drop index lists; drop index later; set enable_seqscan = off;

explain (costs off) select id from item order by embedding <=> '[10,3,-1]' limit 3;

explain (costs off) select id from item where title <> 't10' order by embedding <=> '[10,3,-1]' limit 3;

select id, round((embedding <=> '[10,3,-1]')::numeric, 6) from item where id < 20 order by embedding <=> '[10,3,-1]' limit 4; select id from item order by loose::vector(2) <-> '[9.5,1]' limit 3 offset 1;

select id from item where title in ('t3', 't30', 't17') order by embedding <=> '[10,3,-1]' limit 2;

select id from item order by embedding <=> '[1,2]' limit 2;

begin; update item set embedding = '[0,0,-5]' where id = 20; delete from item where id = 3; insert into item (id, embedding) values (60, '[0,1,-5]'); select id from item order by embedding <=> '[0,0,-1]' limit 2; rollback; select id from item where id < 6 order by embedding <=> '[1,1,0]' limit 1;

truncate item; select id from item order by embedding <=> '[0,0,-1]' limit 2; insert into item (id, embedding) values (1, '[0,1,0]'), (2, '[0,0,1]'); reindex index cosine; reindex table item; select id from item order by embedding <=> '[0,0,1]' limit 2;

alter table item alter embedding type vector(4) using null; insert into item (id, embedding) values (3, '[0,1,0,2]'); select id from item order by embedding <=> '[0,0,1,2]' limit 2;

drop extension vector cascade; select count(*) from pg_am where amname = 'hnsw'; select indexname from pg_indexes where tablename = 'item';
