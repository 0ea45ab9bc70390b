//! Compares a division and the selection by indexes with the selection from all rows, on random schemas.

mod conceal;
mod loose;
mod meanings;
mod migrations;
mod owners;
mod sample;

use std::collections::BTreeMap;

use self::sample::Sample;
use super::*;
use crate::subset::ForeignRows;

/// Tenant 2 has rows but is not in the division, and tenant 7 has none.
const IDS: [&str; 3] = ["0", "1", "7"];
const POLICIES: [ForeignRows; 3] = [
    ForeignRows::Refuse,
    ForeignRows::Unlink,
    ForeignRows::Include,
];

/// Selected lines of each table with whether the tenant owns them alone, and the cautions; or a refusal.
type Outcome = Result<(Vec<Vec<(String, bool)>>, Vec<String>), String>;

fn outcome(source: Result<TenantSource<'_>, PrivacyError>) -> Outcome {
    let mut source = source.map_err(|error| error.to_string())?;
    let mut tables = Vec::new();
    for table in &source.schema.tables {
        let (subset, mut lines) = (&source.subset, Vec::new());
        let read = subset.read(&mut source.input, table, None, |number, line| {
            let line = String::from_utf8(line.to_vec()).unwrap();
            lines.push((line, subset.owns_secrets(table, number)));
            Ok(())
        });
        read.unwrap();
        tables.push(lines);
    }
    Ok((tables, source.cautions().to_vec()))
}

#[test]
fn division_gives_each_tenant_the_rows_and_refusals_of_its_own_export() {
    let mut seen = BTreeMap::<&str, u32>::new();
    let seeds = part::size(150, 450);
    for seed in 0..u64::from(seeds) {
        let (sample, policy) = (Sample::random(seed), POLICIES[seed as usize % 3]);
        let division = sample.divide(&IDS, policy);
        for (position, id) in IDS.into_iter().enumerate() {
            let expected = outcome(sample.select(&sample.request(Some(id), policy), u64::MAX));
            let found = match &division {
                Ok(division) => outcome(division.select(position, &Progress::default())),
                Err(error) => Err(error.to_string()),
            };
            assert_eq!(
                found, expected,
                "seed {seed}, tenant {id}: {}{}",
                sample.sql, sample.map
            );
            let refusals = ["must be left out", "no row has"];
            let kind = match &found {
                Ok(_) => Some("rows"),
                Err(error) => refusals.into_iter().find(|words| error.contains(words)),
            };
            *seen.entry(kind.unwrap_or("other")).or_default() += 1;
        }
    }
    seen.remove("other");
    assert!(seen.len() == 3 && seen["rows"] > seeds * 8 / 9, "{seen:?}");
}

#[test]
fn division_by_indexes_equals_that_of_all_rows() {
    let progress = Progress::default();
    let seeds = part::size(60, 600);
    let mut by_indexes = 0_u32;
    for seed in 0..u64::from(seeds) {
        let sample = Sample::random(seed);
        let policy = POLICIES[seed as usize % 3];
        let wanted = &[0, 1, 2][seed as usize % 2..];
        let Ok(whole) = sample.divide(&IDS, policy) else {
            continue;
        };
        let part = sample.divide_some(&IDS, wanted, policy).unwrap();
        by_indexes += u32::from(!part.is_whole());
        for &position in wanted {
            let [expected, found] = [&whole, &part].map(|division| {
                let mut source = division.select(position, &progress);
                let digest = source
                    .as_mut()
                    .ok()
                    .map(|own| own.content_digest(&[0; 32]).unwrap());
                (digest, outcome(source))
            });
            assert_eq!(found, expected, "seed {seed}: {}{}", sample.sql, sample.map);
        }
    }
    assert!(by_indexes > seeds / 3, "{by_indexes}");
}

#[test]
fn indexes_find_the_rows_and_refusals_of_a_pass_over_all_rows() {
    let (mut selections, mut refusals) = (0_u32, 0_u32);
    let seeds = part::size(150, 600);
    for seed in 0..u64::from(seeds) {
        let sample = Sample::random(seed);
        let request = sample.request(Some("1"), POLICIES[seed as usize % 3]);
        let context = format!("seed {seed}: {}{}", sample.sql, sample.map);
        let (whole, found) = (
            sample.select(&request, u64::MAX),
            sample.select(&request, 0),
        );
        if let (Ok(whole), Ok(found)) = (&whole, &found) {
            let texts = |source: &TenantSource<'_>| {
                let texts = source
                    .warnings()
                    .into_iter()
                    .map(|warning| warning.to_string());
                texts
                    .filter(|text| {
                        !text.contains("belong to no tenant") && !text.contains("no row has")
                    })
                    .collect::<Vec<_>>()
            };
            assert_eq!(texts(found), texts(whole), "{context}");
            selections += u32::from(found.subset.extent == Extent::Lookup);
        }
        let (expected, input) = (
            outcome(whole),
            Input::new(sample.open(), &Progress::default()),
        );
        assert_eq!(outcome(found), expected, "{context}");
        if let Some(tried) = lookup::try_excerpt(input, &request).transpose() {
            let refusal = tried.err().map(|error| error.to_string());
            refusals += u32::from(refusal.is_some());
            assert_eq!(refusal, expected.err(), "{context}");
        }
    }
    assert!(
        selections > seeds / 3 && refusals > seeds / 20,
        "{selections}, {refusals}"
    );
}

#[test]
fn excerpts_show_excluded_owners_guests_and_members_of_other_tenants() {
    let sql = "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2), (3), (4), (5);
        CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, invited_by INT REFERENCES users);
        INSERT INTO users VALUES (1, 1, NULL), (2, 2, NULL), (3, 3, NULL), (4, 4, NULL), (5, NULL, 2);
        CREATE TABLE members (tenant_id INT REFERENCES tenants, user_id INT REFERENCES users); INSERT INTO members VALUES (5, 1);
        CREATE TABLE tickets (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants); INSERT INTO tickets VALUES (3, 3);
        CREATE TABLE threads (id INTEGER PRIMARY KEY, ticket_id INT REFERENCES tickets); INSERT INTO threads VALUES (3, 3);
        CREATE TABLE notes (id INTEGER PRIMARY KEY, user_id INT REFERENCES users, thread_id INT REFERENCES threads);
        INSERT INTO notes VALUES (1, 1, NULL), (3, 3, 3), (44, 4, 3)";
    let sample = Sample::new(sql.into(), "exclude = ['tickets', 'threads']".into());
    let ids = ["1", "2", "3", "4"];
    let division = sample.divide(&ids, ForeignRows::Unlink).unwrap();
    for (position, without_secrets) in [2, 1, 0, 0].into_iter().enumerate() {
        let request = sample.request(Some(ids[position]), ForeignRows::Unlink);
        let whole = outcome(sample.select(&request, u64::MAX));
        assert_eq!(outcome(sample.select(&request, 0)), whole);
        assert_eq!(
            outcome(division.select(position, &Progress::default())),
            whole
        );
        let rows: Vec<_> = whole.unwrap().0.into_iter().flatten().collect();
        // Only the excluded tables could show that the note of tenant 4 is in a thread of tenant 3.
        assert!(rows.iter().all(|(line, _)| !line.starts_with("44")));
        let count = rows.iter().filter(|(_, is_own)| !is_own).count();
        assert_eq!(count, without_secrets, "{position}");
    }
}

fn shop() -> Sample {
    let sql = "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2), (3);
        CREATE TABLE countries (code TEXT PRIMARY KEY); INSERT INTO countries VALUES ('DE'), ('FR');
        CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, country TEXT REFERENCES countries);
        INSERT INTO users VALUES (1, 1, 'DE'), (2, 2, 'FR'), (3, 3, 'DE'), (4, NULL, 'DE');
        CREATE TABLE notes (user_id INT REFERENCES users); INSERT INTO notes VALUES (1), (1), (2), (3), (4), (NULL);
        CREATE TABLE plans (name TEXT); INSERT INTO plans VALUES ('free');
        CREATE TABLE fraud (score INT)";
    Sample::new(sql.into(), "shared = ['plans']\nexclude = ['fraud']".into())
}

#[test]
fn rows_without_a_tenant_are_reported_once_by_a_division_and_also_by_the_indexes() {
    let sample = shop();
    let request = sample.request(Some("1"), ForeignRows::Refuse);
    let expected = sample.select(&request, u64::MAX).unwrap().warnings();
    assert_eq!(expected.len(), 2);
    let found = sample.select(&request, 0).unwrap();
    assert_eq!(
        (found.subset.extent, &found.warnings()),
        (Extent::Lookup, &expected)
    );
    let division = sample.divide(&["1", "2"], ForeignRows::Refuse).unwrap();
    assert_eq!(division.warnings(), expected);
    let source = division.select(0, &Progress::default()).unwrap();
    assert!(source.warnings().is_empty());
}

#[test]
fn division_lists_the_tables_without_the_counts_of_other_tenants() {
    let sample = shop();
    let division = sample.divide(&["1"], ForeignRows::Refuse).unwrap();
    let source = division.select(0, &Progress::default()).unwrap();
    assert!(source.counts().iter().all(|count| count.of.is_none()));
    let tables = source.tables().into_iter().zip(division.exportable());
    let lines = tables
        .map(|(own, all)| format!("{} {} {} {}", own.name, own.rows, own.is_withheld, all.rows));
    assert_eq!(
        Vec::from_iter(lines),
        [
            "countries 1 false needed",
            "fraud 0 true withheld",
            "notes 2 false own",
            "plans 1 false shared",
            "tenants 1 false own",
            "users 1 false own"
        ]
    );
    let (request, each) = (
        sample.request(None, ForeignRows::Refuse),
        "tenant_id".parse().unwrap(),
    );
    let described = describe(sample.open(), request, &each, None, &Progress::default());
    assert_eq!(described.unwrap(), division.exportable());
}

#[test]
fn two_spellings_of_one_id_fail_and_stop_no_other_tenant() {
    let sample = shop();
    let division = sample
        .divide(&["1", "2", "01"], ForeignRows::Refuse)
        .unwrap();
    let errors =
        [0, 1, 2].map(|position| outcome(division.select(position, &Progress::default())).err());
    let is_ambiguous = errors.map(|error| error.map(|text| text.contains("names the same rows")));
    assert_eq!(is_ambiguous, [Some(true), None, Some(true)]);
}
