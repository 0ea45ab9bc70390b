use super::{on_copy, service};

const TABLE: &str = r#"CREATE EXTENSION hstore; CREATE TYPE mood AS ENUM ('calm', 'very cross');
    CREATE DOMAIN address AS text CHECK (VALUE LIKE '%@%');
    CREATE TABLE t (name text, names text[], key uuid, keys uuid[], mails address[], hosts inet[], documents jsonb[], days text[],
        moods mood[] DEFAULT '{"very cross"}', codes varchar(5)[], words text[], gone text[], one hstore, two hstore, note text);
    INSERT INTO t SELECT name, ('[0:1][2:3]={{"Ann \"Q\", \\ Marlowe",NULL},{"","NULL"}}')::text[], key, ARRAY[key], '{ann@corp.test}', '{10.0.0.0/8,NULL}',
        ARRAY['{"a": "x\"y", "b": 1}'::jsonb], '{16/05/1984,03/04/1985}', '{calm,NULL}', '{69001}', '{ab,"",NULL}', '{Quimby}',
        hstore(ARRAY['a', name, 'b', NULL]), 'theme=>dark, empty=>"", mail=>ann@corp.test', ''
        FROM (SELECT 'Ann "Q", \ Marlowe' AS name, gen_random_uuid() AS key) given"#;
const RULES: &str = r#"comments = "drop"
enums.mood = "number"
defaults."t.moods" = "keep"
[tables.t]
name = { rule = "fake", kind = "name" }
names = { rule = "fake", kind = "name" }
key = "hash"
keys = "hash"
mails = { rule = "fake", kind = "email" }
hosts = { rule = "replace", value = "192.0.2.1" }
documents = { rule = "json", paths."$.a" = "keep", other = "drop" }
days = { rule = "generalize", interval = "month" }
moods = "keep"
codes = { rule = "generalize", prefix = 2, by-element = true }
words = { rule = "command", run = ["sed", "s/^/{/"], by-element = true, keep-empty = true }
gone = { rule = "replace", value = "{}" }
one = { rule = "fake", kind = "name" }
two = { rule = "json", paths."$.theme" = "keep", other = { rule = "drop", keep-empty = true } }
note = "keep"
"#;

#[test]
fn elements_get_the_pseudonyms_of_plain_values() {
    let query = "INSERT INTO t DEFAULT VALUES;
        SELECT names[0][2] = name AND one->'a' = name AND name NOT LIKE '%Marlowe' AND keys = ARRAY[key] AND mails[1] LIKE '%@example.org',
            array_dims(names), names[0][3] IS NULL AND names[1][2] = '' AND length(names[1][3]) > 4, akeys(one), one->'b' IS NULL,
            hosts, documents[1], days, moods, codes, words, gone, two FROM t WHERE name IS NOT NULL;
        SELECT moods FROM t WHERE name IS NULL";
    let expected = r#"t|[0:1][2:3]|t|{a,b}|t|{192.0.2.1,NULL}|{"a": "x\"y"}|{01/05/1984,01/04/1985}|{label_1,NULL}|{69}|{"{ab","",NULL}|{}|"empty"=>"", "theme"=>"dark"
{label_2}
"#;
    assert_eq!(on_copy(&service(TABLE), RULES, query), expected);
}

#[test]
fn checks_the_types_and_the_leaks_of_elements() {
    let service = service(TABLE);
    service.sql("UPDATE t SET note = 'Quimby'");
    service.ok("export DB --tag all");
    for (line, code, message) in [
        ("codes = 'hash'", 2, "the column takes 5"),
        ("hosts = 'hash'", 2, "does not fit the type inet"),
        (
            "moods = { rule = 'replace', value = 'sad' }",
            2,
            "does not fit the type",
        ),
        (
            "note = { rule = 'null', by-element = true }",
            2,
            "needs an array",
        ),
        (
            "mails = 'hash'",
            1,
            "violates the CHECK constraint address_check",
        ),
        ("gone = 'hash'", 3, "t.note: 1 of t.gone"),
        (
            "gone = { rule = 'null', identifier = true }",
            3,
            "t.note: 1 of t.gone",
        ),
        ("names = 'keep'", 3, "t.names: 1 of t."),
        (
            "two = { rule = 'json', other = 'keep' }",
            3,
            "t.two: 1 of t.mails",
        ),
    ] {
        let start = &line[..line.find('=').expect("a key") + 1];
        let lines = RULES
            .lines()
            .map(|old| if old.starts_with(start) { line } else { old });
        let rules = lines.collect::<Vec<_>>().join("\n");
        service.anonymize(&rules, "all").failed(code, message);
    }
}
