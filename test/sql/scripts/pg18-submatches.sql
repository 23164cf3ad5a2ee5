select p, t, regexp_match(t, p) from (values ('(a*)*', 'bc'), ('(a*)+', 'aab'), ('(a*?)*', 'aa'), ('(a*)?b', 'b'), ('(a|b*)*c', 'abbc'),
  ('(a|ab)(c|bcd)(d*)', 'abcd'), ('(week|wee)(night|knights)', 'weeknights'), ('a?(ab)?', 'ab'), ('(\w+\s?)+', 'one two'), ('^(.*?)(\d+)(.*)$', 'ab012x'),
  ('(?:(.*?)(\d+)(.*)){1,1}', 'ab012x'), ('((a*)(a*)){1,1}?b', 'aab'), ('(a+){2}?', 'aaaa'), ('(a|aa){0,2}$', 'aaa'), ('(?=(a))(.)', 'a'),
  ('(.|😀b)+$', 'a😀b'), ('(([^,]*),?)*', 'a,b,')) v (p, t)

select p, t, regexp_match(t, p), regexp_substr(t, p) from (values ('(a|ab)\1?', 'xabab'), ('(.{0,2})(c?)*\1+', 'aa'), ('(b?)(.+?){1,2}?\1$', 'abb'),
  ('(?i)(a|b)(x\1)*', 'aXAxab'), ('\m(\w+)( \1)+\M', 'it is is is so'), ('(?<=xyz)(a|aa)\1', 'aaxyzaaaa')) v (p, t)

select regexp_replace('aab ab', '(a*)+b', '[\1]', 'g'), regexp_instr('xabcd', '(a|ab)(c|bcd)(d*)', 1, 1, 0, '', 2), substring('foobar' similar '%#"o_b#"%' escape '#')
