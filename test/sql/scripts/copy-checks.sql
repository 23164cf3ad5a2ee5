create table intake (n int, note text)

copy intake from stdin where typo > 0

copy intake from stdin where count(*) > 0

copy intake from stdin (format csv, force_null (typo))

copy intake (n) from stdin (format csv, force_null (note))

copy intake (n) from stdin (format csv, force_not_null (n, note))

copy intake (n) to stdout (format csv, force_quote (note))

copy intake to stdout (format csv, force_quote (typo))

copy (select 1 as n) to stdout (format csv, force_quote (typo))
