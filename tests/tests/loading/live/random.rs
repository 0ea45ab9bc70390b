//! Seeded changes of rows and schemas, with kills and skipped deliveries.

use std::{
    collections::BTreeMap,
    process::Stdio,
    thread,
    time::{Duration, Instant},
};

use souverain_tests::program::{Random, note};

use super::{Engine, Pair};

/// Types that all engines have, with some of their values.
const TYPES: [(&str, [&str; 3]); 7] = [
    ("integer", ["0", "-7", "2147483647"]),
    ("bigint", ["1", "-7", "9007199254740993"]),
    ("varchar(20)", ["'a'", "'A'", "'a '"]),
    ("text", ["''", "'it''s é😀'", "'007'"]),
    ("decimal(10,2)", ["1.50", "-0.01", "3"]),
    ("double precision", ["0.1", "0.10000000000000002", "1e300"]),
    ("date", ["'2024-02-29'", "'1000-01-01'", "'9999-12-31'"]),
];
/// Types of the column `id`, each with a key.
const KEYS: [(&str, &str); 6] = [
    ("integer", ""),
    ("integer", ", PRIMARY KEY (id), UNIQUE (u)"),
    ("bigint", ", PRIMARY KEY (id)"),
    ("varchar(9)", ", PRIMARY KEY (id)"),
    ("integer", ", PRIMARY KEY (u, id)"),
    ("integer", ", PRIMARY KEY (u)"),
];

#[derive(Default)]
struct Table {
    key: usize,
    /// Index in [`TYPES`] of each further column that exists.
    columns: [Option<usize>; 4],
    /// The column `u`, and a number that chooses the other values, by the column `id`.
    rows: BTreeMap<usize, [usize; 2]>,
}

struct Model {
    random: Random,
    tables: [Option<Table>; 3],
    last: usize,
}

impl Model {
    fn below(&mut self, limit: usize) -> usize {
        self.random.below(limit as u64) as usize
    }

    fn change(&mut self) {
        let at = self.below(self.tables.len());
        let mut table = self.tables[at].take().unwrap_or_else(|| Table {
            key: at,
            columns: [(); 4].map(|()| Some(self.below(TYPES.len()))),
            rows: (0..8).map(|id| (id, [id, self.below(1024)])).collect(),
        });
        let [one, other] = [(); 2].map(|()| self.below(12));
        self.last += 1;
        match self.below(24) {
            0 if at > 0 => return,
            1 | 2 => table.key = self.below(KEYS.len()),
            3 | 4 => table.columns[one % 4] = Some(self.below(TYPES.len())),
            5 => table.columns[one % 4] = None,
            6..10 => table.rows.retain(|id, _| *id != one),
            10..14 => {
                if let (Some(&first), Some(&second)) =
                    (table.rows.get(&one), table.rows.get(&other))
                {
                    table.rows.extend([(one, second), (other, first)]);
                }
            }
            _ => table.rows.entry(one).or_insert([100 + self.last, 0])[1] ^= 1 << self.below(10),
        }
        self.tables[at] = Some(table);
    }

    fn script(&self) -> String {
        let mut statements = Vec::new();
        for (at, table) in self.tables.iter().enumerate() {
            statements.push(format!("DROP TABLE IF EXISTS t{at};"));
            let Some(table) = table else { continue };
            let (id, key) = KEYS[table.key];
            let columns = table
                .columns
                .iter()
                .enumerate()
                .filter_map(|(at, kind)| Some((at, TYPES[(*kind)?])));
            let items = Vec::from_iter(
                columns
                    .clone()
                    .map(|(at, (sql, _))| format!(", c{at} {sql}")),
            )
            .concat();
            statements.push(format!(
                "CREATE TABLE t{at} (id {id}, u integer{items}{key});"
            ));
            for (id, [u, choice]) in &table.rows {
                let values = columns.clone().flat_map(|(at, (_, values))| {
                    [
                        ", ",
                        values
                            .get((choice >> (2 * at)) % 4)
                            .copied()
                            .unwrap_or("NULL"),
                    ]
                });
                let insert = format!(
                    "INSERT INTO t{at} VALUES ('{id}', {u}{});",
                    String::from_iter(values)
                );
                statements.push(insert.repeat(if key.is_empty() { 1 + (choice >> 8) } else { 1 }));
            }
        }
        statements.join("\n")
    }
}

fn follow(from: Engine, to: Engine, rounds: usize) {
    let mut pair = Pair::new(from, to);
    let mut model = Model {
        random: Random::seeded(&format!("{from:?} {to:?}"), 1),
        tables: Default::default(),
        last: 0,
    };
    let mut duration = Duration::from_millis(100);
    for round in 0..rounds {
        (0..12).for_each(|_| model.change());
        pair.deliver(&model.script());
        if model.below(2) == 0 {
            let mut child = pair
                .command("update", &[])
                .stdout(Stdio::null())
                .spawn()
                .expect("starts");
            // Any moment is a valid one for the kill.
            thread::sleep(duration * model.below(100) as u32 / 100);
            child.kill().and_then(|()| child.wait()).expect("ends");
        }
        if round + 1 < rounds && model.below(5) == 0 {
            continue;
        }
        let start = Instant::now();
        let report = pair.run("update", &[]);
        duration = start.elapsed();
        note(format_args!("{from:?} to {to:?}, round {round}: {report}"));
        assert!(!report.starts_with("fails"), "{report}");
        pair.assert_equals_import(&[]);
    }
}

/// Starts the program, and two servers' clients, several times in each round.
#[test]
fn copy_equals_a_fresh_import_after_random_changes_and_kills() {
    use Engine::{Mariadb, Mysql, Postgres, Sqlite};
    let engines = [Sqlite, Postgres, Mysql];
    let all = engines
        .into_iter()
        .flat_map(|from| engines.map(|to| (from, to)));
    let all = all.chain([(Mariadb, Mariadb), (Postgres, Mariadb), (Mariadb, Sqlite)]);
    let some = vec![(Sqlite, Postgres), (Postgres, Mysql), (Mysql, Sqlite)];
    for (from, to) in part::size(some, all.collect()) {
        follow(from, to, part::size(3, 16));
    }
}
