select a, t, (t || ' ' || a)::timestamptz, t::timestamp at time zone a, t::timestamptz at time zone a
from unnest('{MSK,MSD,VET,SGT,YEKT,CLT,EST}'::text[]) a, unnest('{1975-07-01 12:00,1991-12-01 12:00,2005-07-01 12:00,2012-01-01 12:00,2020-07-01 12:00}'::text[]) t order by 1, 2

select '12:00 MSK'::timetz, '2012-01-01 12:00 MSK'::timetz, '12:00 msk'::time, '2012-01-01 MSK'::date

create function labels(zone text) returns text language plpgsql set timezone = 'UTC' as $$ begin
perform set_config('timezone', zone, true);
return (select string_agg(to_char(make_timestamptz(y, 7, 1, 0, 0, 0), 'TZ'), ' ') from unnest('{1944,1970,1983,1991,1994,2005,2012,2020}'::int[]) y); end $$

select labels(z) from unnest('{Europe/Moscow,Europe/Istanbul,Europe/Lisbon,America/New_York,America/Anchorage,America/Cancun,Asia/Karachi}'::text[]) z

set timezone = 'Europe/Moscow'; set datestyle = 'SQL'; select t, t::text::timestamptz = t from unnest('{2005-07-01,2012-07-01,2020-07-01}'::timestamptz[]) t
