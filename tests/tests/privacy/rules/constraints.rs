use super::{on_copy, service};

const TABLE: &str = r#"CREATE TYPE level AS ENUM ('low', 'high');
    CREATE TABLE t (born date CHECK (born >= '1930-01-01' AND born <= now() - interval '18 years'),
        start timestamptz, finish timestamptz CHECK (finish >= start + interval '1 mon 02:00'),
        tags text[] CHECK (cardinality(tags) = 6 AND array_length(tags, 1) <= 2 AND array_length(tags, 2) = 3),
        level level, name text CHECK (level = 'low' OR char_length(name) > 3),
        mail text CHECK (left(mail, 1) <> '@' AND right(mail, 4) IN ('test', '.org') AND split_part(mail, '@', 2) <> ''));
    CREATE UNIQUE INDEX ON t (lower(normalize(name, NFKC)));
    INSERT INTO t VALUES ('1984-05-16', '2020-01-31 10:00Z', '2020-02-29 12:00Z', '{{a,"b},",NULL},{d,e,f}}', 'high', 'Marlowe', 'ann@corp.test')"#;
const RULES: &str = r#"enums.level = "keep"
[tables.t]
born = { rule = "generalize", interval = "year" }
start = "keep"
finish = { rule = "replace", value = "2020-02-29 12:00:00+00", when = "start < now() - interval '1 year'" }
tags = "hash"
level = "keep"
name = "hash"
mail = { rule = "fake", kind = "email" }
"#;

#[test]
fn evaluates_checks_with_intervals_arrays_and_enums() {
    let service = service(TABLE);
    let query = "SELECT born, length(tags[1][2]), length(name) FROM t";
    assert_eq!(on_copy(&service, RULES, query), "1984-01-01|32|32\n");
    for (old, new, constraint) in [
        (
            "\"generalize\", interval = \"year\"",
            "'replace', value = '2999-01-01'",
            "t_born_check",
        ),
        ("12:00:00", "11:59:59", "t_check"),
        (
            "\"hash\"\nlevel",
            "{ rule = 'replace', value = '{}' }\nlevel",
            "t_tags_check",
        ),
    ] {
        let refused = service.anonymize(&RULES.replace(old, new), "DB");
        refused.assert_stderr_has(&format!("violates the CHECK constraint {constraint}"));
    }
    service.sql("ALTER TABLE t ADD CHECK (level > 'low' OR name IS NULL)");
    service
        .anonymize(RULES, "DB")
        .failed(2, "it computes with a type of PostgreSQL");
}
