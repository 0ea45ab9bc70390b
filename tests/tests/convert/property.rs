//! Random tables go to the other engine and back: each column is equal, or a loss report has named it.
//!
//! `SOUVERAIN_SEED` chooses other tables.

use souverain_tests::program::{Random, Sandbox, note};

use super::{Loss, SERVER, convert, psql, sqlite};

const TABLES: u64 = 12;
const COLUMNS: u64 = 12;
const ROWS_MAX: u64 = 30;

/// Values that one of the engines cannot keep, or that give a column of SQLite a second kind of values.
const ODD_IN_POSTGRES: &str = "'NaN'";
const ODD_IN_SQLITE: [&str; 12] = [
    "2",
    "-9223372036854775808",
    "0.5",
    "9e999",
    "''",
    "'007'",
    "'n/a'",
    "'NaN'",
    "'0000-00-00'",
    "x'00ff'",
    "char(97, 0)",
    "CAST(x'ff' AS TEXT)",
];

/// Type of a column, with a function that returns a literal of it.
type Kind = (&'static str, fn(&mut Values) -> String);

const POSTGRES_KINDS: [Kind; 17] = [
    ("boolean", |values| values.pick(&["true", "false"])),
    ("bigint", Values::integer),
    ("numeric", |values| values.decimal(7, 7)),
    ("numeric", |values| {
        format!("{}e{}", values.decimal(20, 20), values.exponent(400))
    }),
    ("numeric(18,2)", |values| values.decimal(16, 2)),
    ("float8", Values::float),
    ("real", |values| values.decimal(20, 20)),
    ("text", Values::text),
    ("varchar(40)", Values::text),
    ("bytea", |values| format!("'\\x{}'", values.hex())),
    ("date", |values| {
        format!("'{}{}'", values.date(), values.pick(&["", " BC"]))
    }),
    ("time", |values| format!("'{}'", values.time())),
    ("timestamp", |values| {
        format!("'{} {}'", values.date(), values.time())
    }),
    ("timestamptz", |values| {
        let zone = values.pick(&["+00", "-05:30", "+14", " Europe/Paris", "+02 BC"]);
        format!("'{} {}{zone}'", values.date(), values.time())
    }),
    ("uuid", |values| format!("md5({})::uuid", values.text())),
    ("json", |values| {
        format!(
            "json_build_array({}, {})",
            values.decimal(30, 30),
            values.text()
        )
    }),
    ("text[]", |values| {
        format!("ARRAY[{}, NULL, {}]", values.text(), values.text())
    }),
];

const SQLITE_KINDS: [Kind; 14] = [
    ("BOOLEAN", |values| values.pick(&["0", "1"])),
    ("INTEGER", Values::integer),
    ("SMALLINT", |values| values.digits(5)),
    ("DECIMAL(10,2)", |values| values.decimal(8, 2)),
    ("NUMERIC", Values::float),
    ("REAL", Values::float),
    ("TEXT", Values::text),
    ("VARCHAR(8)", Values::text),
    ("BLOB", |values| format!("x'{}'", values.hex())),
    ("DATE", |values| format!("'{}'", values.date())),
    ("DATETIME", |values| {
        format!("'{} {}'", values.date(), values.time())
    }),
    ("JSON", |values| format!("json_array({})", values.text())),
    ("", Values::text),
    ("", |values| {
        if values.0.below(2) == 0 {
            values.integer()
        } else {
            values.float()
        }
    }),
];

struct Values(Random);

impl Values {
    fn new(name: &str) -> Self {
        let seed =
            std::env::var("SOUVERAIN_SEED").map_or(1, |seed| seed.parse().expect("a number"));
        note(format!("SOUVERAIN_SEED={seed}"));
        Self(Random::seeded(name, seed))
    }

    fn pick(&mut self, texts: &[&str]) -> String {
        texts[self.0.below(texts.len() as u64) as usize].to_owned()
    }

    fn digits(&mut self, len_max: u64) -> String {
        (0..=self.0.below(len_max))
            .map(|_| self.0.below(10).to_string())
            .collect()
    }

    fn integer(&mut self) -> String {
        (self.0.below(u64::MAX).cast_signed() >> self.0.below(64)).to_string()
    }

    fn exponent(&mut self, max: u64) -> String {
        format!("{}{}", self.pick(&["", "-"]), self.0.below(max))
    }

    fn decimal(&mut self, whole: u64, fraction: u64) -> String {
        format!(
            "{}{}.{}",
            self.pick(&["", "-"]),
            self.digits(whole),
            self.digits(fraction)
        )
    }

    fn float(&mut self) -> String {
        let max = [1, 25, 280][self.0.below(3) as usize];
        format!("{}e{}", self.decimal(2, 18), self.exponent(max))
    }

    fn text(&mut self) -> String {
        let parts = [
            "a", "0", "7", ".", " ", "''", "\"", "\\", "\\N", "\t", "\n", ",", "{", ";", "é", "😀",
            "NULL", "\u{feff}",
        ];
        format!(
            "'{}'",
            String::from_iter((0..self.0.below(8)).map(|_| self.pick(&parts)))
        )
    }

    fn hex(&mut self) -> String {
        (0..self.0.below(9))
            .map(|_| format!("{:02x}", self.0.below(256)))
            .collect()
    }

    fn date(&mut self) -> String {
        let [year, month, day] = [4000, 12, 28].map(|max| self.0.below(max) + 1);
        format!("{year:04}-{month:02}-{day:02}")
    }

    /// Returns a time with six digits after the point, as applications write it to SQLite.
    fn time(&mut self) -> String {
        let [hour, minute, second, fraction] = [24, 60, 60, 999_999].map(|max| self.0.below(max));
        format!("{hour:02}:{minute:02}:{second:02}.{:06}", fraction + 1)
    }
}

struct Column {
    table: String,
    name: String,
    declared: &'static str,
    has_odd_value: bool,
}

/// Returns a script that fills tables, and their columns. `odd` returns the odd values that a type can have.
fn tables(values: &mut Values, kinds: &[Kind], odd: fn(&str) -> &[&str]) -> (String, Vec<Column>) {
    let (mut script, mut columns) = (String::from("BEGIN;\n"), Vec::new());
    for table in (0..TABLES).map(|number| format!("t{number}")) {
        let mut rows = Vec::from_iter((0..=values.0.below(ROWS_MAX)).map(|id| id.to_string()));
        script += &format!("CREATE TABLE {table} (id integer PRIMARY KEY");
        for name in (0..COLUMNS).map(|number| format!("c{number}")) {
            let (declared, value) = kinds[values.0.below(kinds.len() as u64) as usize];
            let has_odd_value = values.0.below(3) == 0 && !odd(declared).is_empty();
            let odd_row = has_odd_value.then(|| values.0.below(rows.len() as u64) as usize);
            for (id, row) in rows.iter_mut().enumerate() {
                *row += ", ";
                *row += &match values.0.below(8) {
                    _ if odd_row == Some(id) => values.pick(odd(declared)),
                    0 => "NULL".to_owned(),
                    _ => value(values),
                };
            }
            script += &format!(", {name} {declared}");
            columns.push(Column {
                table: table.clone(),
                name,
                declared,
                has_odd_value,
            });
        }
        script += ");\n";
        script.extend(
            rows.iter()
                .map(|row| format!("INSERT INTO {table} VALUES ({row});\n")),
        );
    }
    (script + "COMMIT;", columns)
}

/// Returns the columns that no report has named. Checks that the reports name some, and none without a cause.
fn kept<'a>(columns: &'a [Column], losses: &[Loss]) -> Vec<&'a Column> {
    let is_named = |column: &&Column| {
        let name = format!("{}.{}", column.table, column.name);
        losses.iter().any(|loss| loss.column == name)
    };
    let (named, kept): (Vec<_>, _) = columns.iter().partition(is_named);
    assert!(
        !named.is_empty() && named.iter().all(|column| column.has_odd_value),
        "{losses:?}"
    );
    kept
}

#[test]
fn postgres_to_sqlite_and_back() {
    let (script, columns) = tables(&mut Values::new("postgres"), &POSTGRES_KINDS, |declared| {
        let has_nan = declared.starts_with("numeric") || matches!(declared, "float8" | "real");
        if has_nan { &[ODD_IN_POSTGRES] } else { &[] }
    });
    let [source, back] =
        ["property_source", "property_back"].map(|name| SERVER.create_database(name));
    psql(&source, &script);
    let sandbox = Sandbox::new();
    let losses = convert(&sandbox, &source, "sqlite:there.db");
    let losses_back = convert(&sandbox, "sqlite:there.db", &back);
    let kept = kept(
        &columns,
        &Vec::from_iter(losses.into_iter().chain(losses_back)),
    );
    let query = |Column {
                     table,
                     name,
                     declared,
                     ..
                 }: &&Column| {
        let value = match *declared {
            "text[]" => format!("to_jsonb({name})"),
            "json" => format!("{name}::text"),
            "real" | "float8" => format!("{name}::{declared} + 0::real"),
            _ if declared.starts_with("numeric") => format!("trim_scale({name})"),
            _ => name.clone(),
        };
        format!(
            "SELECT '{table}.{name} {declared}', id, to_json({value}) FROM {table} ORDER BY id;\n"
        )
    };
    let queries = String::from_iter(kept.iter().map(query));
    let (expected, found) = (psql(&source, &queries), psql(&back, &queries));
    for (expected, found) in expected.lines().zip(found.lines()) {
        assert_eq!(found, expected);
    }
    assert_eq!(found.lines().count(), expected.lines().count());
}

#[test]
fn sqlite_to_postgres_and_back() {
    let (script, columns) = tables(&mut Values::new("sqlite"), &SQLITE_KINDS, |_| {
        &ODD_IN_SQLITE
    });
    let (sandbox, there) = (Sandbox::new(), SERVER.create_database("property_there"));
    sqlite(&sandbox, "source.db", &script);
    let mut losses = convert(&sandbox, "sqlite:source.db", &there);
    losses.extend(convert(&sandbox, &there, "sqlite:back.db"));
    // The plus signs keep SQLite from turning a text into a number for the comparison.
    let query = |Column {
                     table,
                     name,
                     declared,
                     ..
                 }: &Column| {
        // SQLite stores the JSON text `7` as a number, unless the type of the column has `TEXT` in its name.
        let [before, after] = ["a", "b"].map(|side| match *declared {
            "JSON" => format!("CAST({side}.{name} AS TEXT)"),
            _ => format!("+{side}.{name}"),
        });
        format!(
            "SELECT '{table}.{name} {declared}', id, quote(a.{name}), quote(b.{name}) FROM {table} a FULL JOIN back.{table} b USING (id)
            WHERE {before} IS NOT {after} OR a.id IS NOT b.id;\n"
        )
    };
    let queries = String::from_iter(kept(&columns, &losses).into_iter().map(query));
    let differences = sqlite(
        &sandbox,
        "source.db",
        &format!("ATTACH 'back.db' AS back;\n{queries}"),
    );
    assert!(differences.is_empty(), "{differences}");
}
