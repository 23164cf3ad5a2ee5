create table doc (id serial, v tsvector);
insert into doc (v) values ('a:1 b:2'), ('a:1A,5,9B b:3C,20 c:4,6A'), ('a:1 b:150 c:400'), ('a b:3 c'), ('a b'),
  ('abc:2,4B,6C,1 d:4B c:2B,5C b:5A ab:5B,6B,1B,2C'), ('a:1,2,3,4A,5 b:1,2,3'), ('');
create table ask (id serial, q tsquery);
insert into ask (q) values ('a'), ('a | b | a'), ('a & b'), ('a & b & c'), ('a <-> b'), ('a <2> b | c'), ('a & !c'), ('!a'),
  ('a:* & b'), ('a:A & b:CD'), ('abc & d:*'), ('z & a')

select q, string_agg(ts_rank(v, q)::text, ' ' order by doc.id) from doc, ask group by ask.id, q order by ask.id

select q, string_agg(ts_rank_cd(v, q)::text, ' ' order by doc.id) from doc, ask group by ask.id, q order by ask.id

select bits, w, ts_rank(w, v, 'a & b', bits), ts_rank(w, v, 'a | c', bits), ts_rank_cd(w, v, 'a & (b | c)', bits)
from doc, unnest(array[1, 2, 4, 8, 16, 32, 63]) bits, (values ('{0.3,0.05,1,0.7}'::float4[]), ('{0,-1,0.5,0.5}')) weights(w)
where id = 2 order by 1, 2

select options, q, ts_headline('english', 'The yellow cat, a well-known one, was running to 12 of the <i> houses. A dog and a fox
saw it at 3.5 or so. Nothing happened for quite some time, until the fox found the catalog of the dog', q, options)
from unnest(array['MinWords=2, MaxWords=4', 'MinWords=5, MaxWords=9, ShortWord=4', 'MinWords=1, MaxWords=3, MaxFragments=3',
    'MinWords=3, MaxWords=8, MaxFragments=2, ShortWord=0']) options,
  unnest('{cat & dog, cat:*, fox <3> catalog, known & !fox, absent}'::tsquery[]) q
order by 1, q::text

select text, to_tsquery('english', text) from unnest(array['((dog <-> the) | a) <-> cat', 'dog <-> (of & (a <2> cat))',
  'dog <-> ((the <-> a) | of) <-> cat', '(the <-> dog) <-> !(a <-> cat <-> of) <-> fox', '((dog <-> a) & cat) <-> fox']) text

select ts_headline('english', 'a cat. x.com/p running of well-known running dog', 'dog & cat', 'MinWords=4, MaxWords=5'),
  ts_headline('english', 'yellow cat and catalog were running home', 'cat:* & cat', 'MinWords=3, MaxWords=5')
