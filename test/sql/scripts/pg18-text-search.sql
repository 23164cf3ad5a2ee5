create extension unaccent; create schema app; create text search configuration fr (copy = french);
  alter text search configuration fr alter mapping for hword, hword_part, word with unaccent, french_stem

select to_tsvector('fr', 'Hôtels de la Mer à Besançon'), to_tsquery('fr', 'Hôtels & mer:*'), websearch_to_tsquery('public.fr', '"hôtels de la mer"'), ts_headline('fr', 'Hôtel de la Mer', to_tsquery('fr', 'Hotels')), to_tsvector('fr', '["été"]'::jsonb)

select * from ts_debug('fr', 'Hôtels de 12')

create text search dictionary stops (template = simple, stopwords = english, accept = false); create text search dictionary stems (template = pg_catalog.snowball, language = 'english');
  create text search dictionary plain (template = unaccent, rules = 'unaccent'); create text search configuration app.own (parser = default);
  select ts_lexize('stops', 'The'), ts_lexize('stops', 'Cat'), ts_lexize('stems', 'the'), unaccent('plain', 'é'), to_tsvector('app.own', 'cats')

alter text search configuration app.own add mapping for asciiword with stops, stems; alter text search configuration app.own add mapping for word with plain; select to_tsvector('app.own', 'the café cats 12')

alter text search dictionary stops (accept, stopwords = german)

select to_tsvector('app.own', 'the café cats und')

alter text search configuration app.own alter mapping replace stops with english_stem; alter text search configuration app.own drop mapping if exists for word, url

select to_tsvector('app.own', 'the café cats und')

select dictname, dictinitoption from pg_ts_dict where dictnamespace = 2200 order by 1; select maptokentype, mapseqno, mapdict::regdictionary from pg_ts_config_map where mapcfg = 'app.own'::regconfig order by 1, 2;
  select oid::regconfig, pg_ts_config_is_visible(oid) from pg_ts_config where oid > 16383 order by cfgname

alter text search configuration app.own drop mapping for url

alter text search configuration app.own add mapping for absent with simple

alter text search configuration app.own add mapping for url with absent

create text search configuration c (copy = fr, parser = default)

create text search configuration c (parser = absent)

create text search dictionary d (language = english)

create text search dictionary d (template = snowball)

create text search dictionary d (template = simple, other = 1)

do $$ begin create text search configuration fr (copy = french); exception when unique_violation then raise notice 'exists'; end $$

create table doc (id int primary key, body text, kept tsvector, words tsvector generated always as (to_tsvector('fr', body)) stored); create index by_words on doc using gin (to_tsvector('fr', body));
  create trigger keep before insert on doc for each row execute function tsvector_update_trigger(kept, 'public.fr', body); insert into doc values (1, 'Hôtels'), (2, 'Forêts'); table doc order by id; drop trigger keep on doc

set default_text_search_config = fr; show default_text_search_config; select id from doc where body @@ 'forets'; reset default_text_search_config

set default_text_search_config = own

alter text search configuration fr rename to own; alter text search configuration own set schema app

alter text search configuration fr rename to "Fr"; alter text search configuration "Fr" set schema app; comment on text search configuration app."Fr" is 'no accents'; insert into doc values (3, 'hôtel');
  select id from doc where to_tsvector('app."Fr"', body) @@ 'hotel' order by id; select pg_get_indexdef('by_words'::regclass), obj_description('app."Fr"'::regconfig, 'pg_ts_config'); alter table doc drop words

drop text search configuration app."Fr"

drop text search dictionary stems

drop text search dictionary if exists absent, plain

drop extension unaccent

create role searcher; alter text search dictionary stops owner to searcher

set role searcher; alter text search dictionary stems (stopwords = english)

drop role searcher

drop owned by searcher; drop role searcher; drop text search configuration app."Fr" cascade; drop schema app cascade; select count(*) from pg_ts_config where oid > 16383

create text search configuration planned (copy = english); create table planned (body text); create index on planned using gin (to_tsvector('planned', body)); insert into planned values ('cats'), ('dogs')

select body from planned where to_tsvector('planned', body) @@ to_tsquery('planned', 'cat')

select case when to_tsvector('planned', 'cats') @@ 'cat' then 1 else 1 / 0 end

create text search configuration stored_words (copy = simple);
create table stored_text (body text, words tsvector generated always as (to_tsvector('stored_words', body)) stored)

drop text search configuration stored_words
