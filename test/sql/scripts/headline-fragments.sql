select q, o, ts_headline('simple', 'bird dogs dogs cat-dogs <i> bird house cats 12 cat garden, of a bird fish house cat', q::tsquery, o)
from unnest(array['dogs & dog:*', 'cat | ca:* & cat:*', 'bird & !fish', 'absent']) q,
  unnest(array['MinWords=3,MaxWords=5,MaxFragments=2', 'MinWords=1,MaxWords=8,MaxFragments=3', 'MinWords=2,MaxWords=4,MaxFragments=2,HighlightAll=true']) o order by 1, 2
