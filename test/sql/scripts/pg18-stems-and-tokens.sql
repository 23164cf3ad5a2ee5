select to_tsvector('french', 'aiguë aiguës ambiguïté naïve naïvement égoïsme haïr haïssions maïs canoë inouïe laïcité archaïques héroïnes')

select to_tsvector('french', 'continuation maintenaient malheureusement premièrement possibilités significatives chevaux bateaux évidemment finissions commençaient employé anciennes complète')

select to_tsvector('finnish', 'šakkia tšekkiläinen pašša pašaa kalašia džonkkeja maharadža taloissammekin kauniimmat suurempia huoneeseen maiden kirjakseni 1900')

select to_tsvector(language::regconfig, words) from (values ('greek', 'Ανθρώπους γράφοντας παιδιά'), ('hindi', 'लड़कियों किताबें खेलता'),
  ('indonesian', 'membacakan pekerjaannya bukukah'), ('lithuanian', 'namuose kompiuteryje seserį medžiai algeria ers'), ('nepali', 'किताबहरू गरेको'),
  ('serbian', 'књигама gradovima najlepši'), ('yiddish', 'געשריבן קינדער')) v (language, words)

set client_min_messages = warning

select n, to_tsvector('simple', 'before ' || replace(t, '#', repeat(u, 2100)) || ' after') from (values (1, '#', 'é'), (2, '#', '7'), (3, '#', 'a1'),
  (4, '<img src="#">', 'a b'), (5, '<!-- # -->', 'a '), (6, 'http://example.com/#', 'p'), (7, '#@example.com', 'm'), (8, 'well-#', 'k'), (9, '/usr/#.txt', 'f')) v (n, t, u)

select ts_headline('simple', 'cat ' || repeat('é', 2100) || ' dog', 'dog')
