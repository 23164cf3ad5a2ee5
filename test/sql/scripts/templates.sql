-- Texts that do not quite fit the templates they are read by.
set timezone = 'America/Los_Angeles';

select to_timestamp('2024-01-02 10:00 -05', 'YYYY-MM-DD HH24:MI TZH');

select to_timestamp('2024-01-02 10:00-05:30', 'YYYY-MM-DD HH24:MI TZH:TZM');

select to_timestamp('2024-01-02 10:00 -0530', 'YYYY-MM-DD HH24:MI TZHTZM');

select to_timestamp('2024-01-02 10:00 -05', 'YYYY-MM-DD HH24:MITZH');

select to_timestamp('2024-01-02T10:00:00.123456+02', 'YYYY-MM-DD"T"HH24:MI:SS.MSTZH');

select to_timestamp('2024-01-02T10:00:00.123+02', 'YYYY-MM-DD"T"HH24:MI:SS.USTZH');

select to_timestamp('2024-01-02 10:00:00.123456', 'YYYY-MM-DD HH24:MI:SS.MS');

select to_timestamp('2024-01-02 10:00:00.123456 +02', 'YYYY-MM-DD HH24:MI:SS.MS TZH');

select to_timestamp('2024-01-02 10:00:00.123456789', 'YYYY-MM-DD HH24:MI:SS.US');

select to_timestamp('2024-01-02 10:00:00.98765', 'YYYY-MM-DD HH24:MI:SS.FF4');

select to_timestamp('2024-01-02 10:00:00.98765', 'YYYY-MM-DD HH24:MI:SS.FF2');

select to_timestamp('2024-01-02T10:00:00', 'YYYY-MM-DD HH24:MI:SS');

select to_timestamp('2024-01-02 10:00:00', 'YYYY-MM-DD"T"HH24:MI:SS');

select to_timestamp('2024-01-02  ', 'YYYY-MM-DD HH24:MI:SS');

select to_timestamp('PM 03', 'AM HH24');

select to_date('2024 - 01 - 02', 'YYYY-MM-DD');

select to_date('02 - 01 - 2024', 'DD-MM-YYYY');

select to_date('Jan -2024', 'Mon-YYYY');

select to_date('2024 / Jan', 'YYYY/Mon');

select to_date('2024年01月02日', 'YYYY年MM月DD日');

select to_date('2024年01月02日', 'YYYY"年"MM"月"DD"日"');

select to_date('May      , 2024', 'Month, YYYY');

select to_date('Monday   , 06 May       2024', 'Day, DD Month YYYY');

select to_date('2024-00-00', 'YYYY-MM-DD');

select to_date('0000-00-00', 'YYYY-MM-DD');

select to_date('2024 10', 'YYYY IW');

select to_date('', 'YYYY');

select to_date(' ', 'YYYY');

select to_date(' on 2024', '"on" YYYY');

select to_date('5 of May 2024', 'DD "of" Mon YYYY');

select to_number('$1,234.56', '9999999.99');

select to_number('1,234.56', '999999.99');

select to_number('1,234.56', '999,999,999.99');

select to_number('1,234,567.89', '9G999G999D99');

select to_number('12.5', '9,999.99');

select to_number('1234.5', '9,999.99');

select to_number('12.5', '999');

select to_number('1 234', '99999');

select to_number('555-1234', '99999999');

select to_number('abc123', '999999');

select to_number('12-', '999');

select to_number('12-', '999S');

select to_number('12-', '99MI');

select to_number('-12', 'S99');

select to_number('-12', 'MI99');

select to_number('+12', 'PL99');

select to_number('-12', 'SG99');

select to_number('<12>', '99PR');

select to_number('12', '$99');

select to_number('$12.50', 'L99.99');

select to_number('-$12.50', 'L999.99');

select to_number('12%', '99%');

select to_number('12', '"x"99');

select to_number('1234', '99V99');

select to_number('   12', '99');

select to_number('  12', '9999');

select to_number('1.239', '9.99');

select to_number('.5', '99.99');

select to_number('1st', '9th');

select to_char(timestamp '2024-01-02 03:04:05.006', 'FMSS.FMMS FMUS');

select to_char(interval '-1 day -02:03:04.05', 'DD HH24:MI:SS.MS'), to_char(interval '20 days', 'W');

do $$ begin perform to_number('12345.6', '999.99'); exception when others then raise notice '%', sqlstate; end $$;
