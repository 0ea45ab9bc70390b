//! Rows that the workers of an import send in the binary format mean the same as their text.

use snapshot::target::ImportOptions;

use crate::postgres::{
    SERVER, exported, import_latest,
    same::assert_same,
    streams::{TRUSTED, export, import},
};

/// The check refuses text for `usual` in the target. `odd` needs text after some batches, and has a row that is longer than one.
const VALUES: &str = r#"
    CREATE TYPE mood AS ENUM ('ok', E'a\tb');
    CREATE TABLE usual AS SELECT i AS id, nullif(i % 3, 2)::bool AS a, (i * 21)::int2 AS b, i * 6148914691236517 AS c,
        (sin(i) * 10 ^ (i % 30))::float4 AS d, sin(i) * 10 ^ (i % 300) AS e, round(i * 10.0 ^ (i % 23) / 7, abs(i) % 19) AS f,
        (i / 8.0)::numeric(6, 3) AS g, date '0001-01-01' + (i + 1500) * 1217 AS h,
        timestamp '2000-01-01' + i * interval '400 days 1:01:01.00001' AS j,
        (timestamptz '1970-01-01Z' + i * interval '9 days 0.125 s')::timestamptz(3) AS k, md5(i::text)::uuid AS l,
        chr(i + 1501) || '\N' || repeat(' ', 300) AS m, left('é😀\', i % 4)::varchar(3) AS n, 'x'::char(3) AS o,
        E'{"a":\n 1.50}'::json AS p, jsonb_build_array(i, chr(i + 1501)) AS q, (enum_range(NULL::mood))[i % 3] AS r
        FROM generate_series(-1500, 1500) i;
    CREATE TABLE odd AS TABLE usual;
    UPDATE odd SET m = repeat('y', 900000) WHERE id = 1;
    UPDATE odd SET d = '-0', e = 5e-324, f = 'NaN', h = '0044-03-15 BC', j = '12345-01-01', k = 'infinity' WHERE id = 2;
    ALTER TABLE odd ADD PRIMARY KEY (id);
    ALTER TABLE usual ADD PRIMARY KEY (id), ADD CHECK (current_query() LIKE '%FORMAT binary%')"#;

#[test]
fn each_type_comes_back_equal() {
    let (sandbox, source, target) = exported("binary", VALUES);
    import_latest(&sandbox, &target, &["--jobs", "2"]).succeeded();
    assert_same(&source, &target);
}

#[test]
fn the_server_refuses_the_same_values_as_in_text() {
    let [source, target] = ["unfit from", "unfit to"].map(|name| SERVER.create_database(name));
    SERVER.psql(
        &source,
        "CREATE TABLE t AS SELECT i AS id, 30000::int2 AS a, 0.25::float4 AS b, 1.5::numeric(2, 1) AS c, date '2024-02-29' AS d,
            'xyz'::varchar(3) AS e, '[]'::jsonb AS f, repeat(' ', 11000) AS g FROM generate_series(1, 100) i;
         ALTER TABLE t ADD PRIMARY KEY (id)",
    );
    let whole = export(&source).expect("exports");
    let options = ImportOptions {
        jobs: Some(2),
        ..TRUSTED
    };
    for (old, new, cause) in [
        ("30000", "40000", "out of range"),
        ("0.25", "1e99", "out of range"),
        ("1.5", "150", "overflow"),
        ("2024", "2023", "out of range"),
        ("\txyz\t[]\t ", "\twxyz\t[]\t", "too long"),
        ("xyz", "x\0z", "invalid byte"),
        ("xyz", "x\tz", "extra data"),
        ("[]", "[,", "invalid input syntax"),
    ] {
        let mut changed = whole.clone();
        let rows = &mut changed.stream("public.t").bytes;
        *rows = String::from_utf8_lossy(rows)
            .replacen(old, new, 1)
            .into_bytes();
        let error = format!("{:?}", import(&changed, &target, options).expect_err(cause));
        assert!(error.contains(cause), "{error}");
    }
}
