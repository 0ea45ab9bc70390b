//! Compares sums with exports, after seeded changes under seeded maps.

use std::fmt::Write;

use fastrand::Rng;
use owners::{
    subset::{ForeignRows, Request},
    tenant::changes::Sums,
};
use snapshot::progress::Progress;
use tables::database::Database;

use super::{Application, IDS, request};

/// Tables with their references and the parents of these. Each also has a key, a `title`, a `body` and a `kind`.
const TABLES: [(&str, &[(&str, &str)]); 10] = [
    ("orgs", &[]),
    ("users", &[("boss", "users")]),
    ("members", &[("org_id", "orgs"), ("user_id", "users")]),
    ("badges", &[("user_id", "users")]),
    ("plans", &[]),
    ("places", &[]),
    (
        "boards",
        &[
            ("org_id", "orgs"),
            ("place_id", "places"),
            ("plan_id", "plans"),
            ("author", "users"),
        ],
    ),
    (
        "cards",
        &[
            ("board_id", "boards"),
            ("twin", "boards"),
            ("above", "cards"),
        ],
    ),
    ("remarks", &[("target", "")]),
    ("hits", &[("org_id", "orgs")]),
];
/// Number of rows in each table at the start. Row `n` refers to the rows `n`. The last tenant is not hosted.
const ROWS: usize = 4;
const MAPS: usize = 4;

/// Sums, and the digests or refusals of the exports.
pub(crate) struct State {
    sums: Sums,
    pub(crate) exports: Vec<Option<[u8; 32]>>,
}

/// Returns how often an export has changed, and how often a sum has stayed. Foreign keys must not be enforced.
pub(super) fn compare(application: &mut Application<'_>, seed: u64, steps: usize) -> [usize; 2] {
    let random = &mut Rng::with_seed(seed);
    let mut history = schema();
    application.execute(&history);
    let requests = Vec::from_iter((0..MAPS).map(|at| random_request(random, at > 0)));
    let read = |database: &mut dyn Database| {
        Vec::from_iter(
            requests
                .iter()
                .map(|(_, request)| state(&mut *database, request)),
        )
    };
    let mut before = read(&mut *application.open());
    let mut counts = [0; 2];
    for step in 0..steps {
        let sql = random_change(random, step);
        application.execute(&sql);
        history += &sql;
        let database = &mut *application.open();
        let after = read(database);
        for ((old, new), (map, request)) in before.iter().zip(&after).zip(&requests) {
            let each = "orgs.id".parse().expect("parses");
            let next = old.sums.next(
                database,
                request,
                &each,
                &IDS.map(str::to_owned),
                &Progress::default(),
            );
            assert_eq!(
                next.expect("succeeds").values,
                new.sums.values,
                "{map}\n{history}"
            );
            for (at, id) in IDS.iter().enumerate() {
                let differs = old.exports[at] != new.exports[at];
                let has_stayed = old.sums.values[at] == new.sums.values[at];
                assert!(
                    !(differs && has_stayed),
                    "seed {seed}, tenant {id}:\n{map}\n{history}"
                );
                counts[0] += usize::from(differs);
                counts[1] += usize::from(has_stayed);
            }
        }
        before = after;
    }
    counts
}

pub(crate) fn state(database: &mut dyn Database, request: &Request) -> State {
    let ids = IDS.map(str::to_owned);
    let each = "orgs.id".parse().expect("parses");
    let progress = &Progress::default();
    let (sums, division) =
        Sums::with_division(Box::new(database), request, &each, &ids, progress).expect("succeeds");
    let export = |at| {
        Some(
            division
                .select(at, progress)
                .ok()?
                .content_digest(&[0; 32])
                .expect("succeeds"),
        )
    };
    State {
        sums,
        exports: (0..ids.len()).map(export).collect(),
    }
}

pub(crate) fn schema() -> String {
    let mut sql = String::new();
    for (table, references) in TABLES {
        write!(sql, "CREATE TABLE {table} (id INTEGER PRIMARY KEY, title VARCHAR(20), body TEXT NOT NULL, kind VARCHAR(20)").expect("succeeds");
        for (column, _) in references {
            write!(sql, ", {column} INT").expect("succeeds");
        }
        for (column, parent) in references.iter().filter(|(_, parent)| !parent.is_empty()) {
            write!(sql, ", FOREIGN KEY ({column}) REFERENCES {parent} (id)").expect("succeeds");
        }
        let row = |id| {
            format!(
                "({id}, '', '', 'Board'{})",
                format!(", {id}").repeat(references.len())
            )
        };
        writeln!(
            sql,
            "); INSERT INTO {table} VALUES {};",
            Vec::from_iter((1..=ROWS).map(row)).join(", ")
        )
        .expect("succeeds");
    }
    sql
}

pub(crate) fn random_change(random: &mut Rng, step: usize) -> String {
    let (table, references) = random.choice(TABLES).expect("exists");
    let id = random.usize(1..=ROWS);
    let key = |random: &mut Rng| {
        random
            .choice(["1", "2", "3", "4", "5", "NULL"])
            .expect("exists")
    };
    let assignment = match (random.u8(..12), random.choice(references)) {
        (0, _) if table != "orgs" => return format!("DELETE FROM {table} WHERE id = {id};\n"),
        (1 | 2, _) => {
            let keys = String::from_iter(references.iter().flat_map(|_| [", ", key(random)]));
            let id = id + 2;
            return format!(
                "DELETE FROM {table} WHERE id = {id}; INSERT INTO {table} VALUES ({id}, '', '', 'Card'{keys});\n"
            );
        }
        (3..8, Some((column, _))) => format!("{column} = {}", key(random)),
        (8, _) => format!(
            "kind = '{}'",
            random.choice(["Card", "User", "New"]).expect("exists")
        ),
        (9 | 10, _) => format!(
            "body = '{}'",
            random.choice(["[1]", "{}", "text"]).expect("exists")
        ),
        _ => format!("title = 'step {step}'"),
    };
    format!("UPDATE {table} SET {assignment} WHERE id = {id};\n")
}

pub(crate) fn random_request(random: &mut Rng, has_owners: bool) -> (String, Request) {
    let mut lines: Vec<&[&str]> = vec![&["", "shared = ['plans']", "exclude = ['plans']"]];
    if has_owners {
        lines = vec![
            &[
                "tenant = 'orgs.id'\n[owners]\norgs = { column = 'id' }\nmembers = { column = 'org_id' }",
            ],
            &[
                "users = 'person'",
                "users = { owner = 'person', columns = ['title', 'boss'] }",
                "users = { owner = 'person', columns = ['title'], members = 'members.user_id' }",
                "users = { part-of = 'members.user_id', joint = true }",
            ],
            &[
                "badges = { via = 'user_id' }",
                "badges = 'everybody'",
                "badges = 'person'",
            ],
            &[
                "plans = 'everybody'",
                "plans = { owner = 'operator', columns = ['title'] }",
            ],
            &[
                "places = { part-of = 'boards.place_id' }",
                "places = { part-of = 'boards.place_id', joint = true, missing = 'built-in' }",
            ],
            &[
                "boards = { column = 'org_id', missing = 'built-in' }",
                "boards = { column = 'org_id', via = 'author', no-tenant = '5' }",
            ],
            &[
                "cards = { via = 'board_id', missing = 'built-in' }",
                "cards = { via = ['board_id', 'above'] }",
                "cards = { via = ['board_id', 'twin'], joint = true }",
            ],
            &["remarks = { via = 'target' }"],
            &[
                "hits = { column = 'org_id', missing = 'built-in' }",
                "hits = { column = 'org_id' }",
            ],
        ];
    }
    let mut map = Vec::from_iter(
        lines
            .into_iter()
            .map(|choices| *random.choice(choices).expect("exists")),
    )
    .join("\n");
    map += "\n[links]\n'remarks.target' = { type = 'kind', types = { Board = 'boards.id', Card = 'cards.id', User = 'users.id' } }\n";
    for link in [
        "cards.twin",
        "cards.above",
        "boards.author",
        "boards.org_id",
    ] {
        if has_owners && random.bool() {
            let foreign = random
                .choice(["unlink", "key", "omit", "include", "refuse"])
                .expect("exists");
            writeln!(map, "'{link}' = {{ foreign = '{foreign}' }}").expect("succeeds");
        }
    }
    let policy = random
        .choice([
            ForeignRows::Unspecified,
            ForeignRows::Unlink,
            ForeignRows::Include,
        ])
        .expect("exists");
    (format!("{map}{policy:?}"), request(&map, policy))
}

#[test]
fn another_export_means_another_sum() {
    const STEPS: usize = 40;
    for seed in 0..part::size(1, 40) {
        let counts = compare(&mut Application::sqlite(), seed, STEPS);
        assert!(
            counts.iter().all(|&count| count > STEPS / 2),
            "seed {seed}: {counts:?}"
        );
    }
}
