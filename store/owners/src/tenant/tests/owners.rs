//! Random schemas with known owners. Each row has a mark that begins with its owner.

use std::{collections::BTreeSet, fmt::Write};

use protocol::manifest::OmissionKind;
use snapshot::progress::Progress;

use super::{outcome, sample::Sample};
use crate::{
    subset::ForeignRows,
    tenant::{TenantSource, draft},
};

/// Owners other than the tenants `0`, `1` and `2`.
const EVERYBODY: char = 'E';
const OPERATOR: char = 'O';
const PERSON: char = 'P';

const TENANTS: &str = "012012012";

struct Table {
    name: String,
    line: String,
    /// Owner of each row, by its key.
    owners: Vec<char>,
    /// Definition of each further column, with its values.
    columns: Vec<(String, Vec<String>)>,
}

pub(super) struct Application {
    random: fastrand::Rng,
    tables: Vec<Table>,
    links: String,
    /// Table, column and parent of each foreign key.
    keys: Vec<(usize, String, usize)>,
}

impl Application {
    /// With `crosses`, some links lead to the rows of others.
    pub(super) fn random(seed: u64, crosses: bool) -> Self {
        let mut own = Self {
            random: fastrand::Rng::with_seed(seed),
            tables: Vec::new(),
            links: String::new(),
            keys: Vec::new(),
        };
        own.add("tenants", "{ column = 'id' }", "012");
        own.tables[0].owners.sort_unstable();
        own.add("users", "{ owner = 'person', columns = [] }", "PPPP");
        let members = own.add("members", "{ column = 'tenant_id' }", TENANTS);
        own.refer(members, "tenant_id", 0, "NOT NULL", false);
        own.refer(members, "user_id", 1, "NOT NULL", true);
        for letter in ('a'..='j').take(own.random.usize(3..10)) {
            own.add_any(&format!("thing{letter}"));
        }
        for number in 0..own.random.usize(..6) {
            let child = own.of_tenants(2);
            let parent = own.random.usize(1..own.tables.len());
            let is_free = !own.tables[parent].owners.contains(&'1');
            let is_any = (crosses && own.random.bool())
                || (is_free && !own.tables[child].owners.contains(&EVERYBODY));
            let constraint = if is_any && own.random.bool() {
                "NOT NULL"
            } else {
                ""
            };
            own.refer(child, &format!("link{number}"), parent, constraint, is_any);
            if crosses && own.random.bool() {
                let foreign = own.random.choice(["key", "omit", "unlink"]).unwrap();
                writeln!(
                    own.links,
                    "'{}.link{number}' = {{ foreign = '{foreign}' }}",
                    own.tables[child].name
                )
                .unwrap();
            }
        }
        own
    }

    fn add(&mut self, name: &str, line: &str, owners: &str) -> usize {
        let mut owners = Vec::from_iter(owners.chars());
        self.random.shuffle(&mut owners);
        self.tables.push(Table {
            name: name.to_owned(),
            line: line.to_owned(),
            owners,
            columns: Vec::new(),
        });
        self.tables.len() - 1
    }

    fn of_tenants(&mut self, first: usize) -> usize {
        let all = Vec::from_iter(
            (first..self.tables.len()).filter(|&at| self.tables[at].owners.contains(&'1')),
        );
        self.random.choice(all).unwrap()
    }

    /// Returns the key of a row with an owner, or of any row.
    fn pick(&mut self, table: usize, owner: Option<char>) -> String {
        let owners = &self.tables[table].owners;
        let keys = Vec::from_iter(
            (0..owners.len()).filter(|&key| owner.is_none_or(|owner| owners[key] == owner)),
        );
        self.random
            .choice(keys)
            .map_or("NULL".to_owned(), |key| key.to_string())
    }

    fn refer(&mut self, child: usize, column: &str, parent: usize, constraint: &str, is_any: bool) {
        let owners = self.tables[child].owners.clone();
        let values = owners
            .into_iter()
            .map(|owner| self.pick(parent, (!is_any).then_some(owner)))
            .collect();
        let definition = format!(
            "{column} INT {constraint} REFERENCES {}",
            self.tables[parent].name
        );
        self.tables[child].columns.push((definition, values));
        self.keys.push((child, column.to_owned(), parent));
    }

    fn add_any(&mut self, name: &str) {
        let parent = self.of_tenants(2);
        let inherited = String::from_iter(&self.tables[parent].owners);
        match self.random.u8(..9) {
            0 => drop(self.add(name, "'everybody'", "EEE")),
            1 => drop(self.add(name, "'operator'", "OOO")),
            2 => {
                let at = self.add(name, "'person'", "PPP");
                self.refer(at, "user_id", 1, "NOT NULL", false);
            }
            3 | 4 => {
                let (missing, owner) = self
                    .random
                    .choice([
                        ("built-in", EVERYBODY),
                        ("operator", OPERATOR),
                        ("personal", PERSON),
                    ])
                    .unwrap();
                let at = self.add(
                    name,
                    &format!("{{ column = 'tenant_id', missing = '{missing}' }}"),
                    &format!("{TENANTS}{owner}{owner}"),
                );
                self.refer(at, "tenant_id", 0, "", false);
                if owner == PERSON {
                    self.refer(at, "user_id", 1, "", false);
                }
            }
            5 | 6 => {
                let at = self.add(name, "{ via = 'above', missing = 'built-in' }", &inherited);
                self.refer(at, "above", parent, "NOT NULL", false);
            }
            7 => {
                let line = format!(
                    "{{ part-of = '{}.{name}_id', missing = 'built-in' }}",
                    self.tables[parent].name
                );
                let at = self.add(name, &line, "");
                self.tables[at].owners = inherited.chars().rev().collect();
                let values = (0..inherited.len())
                    .rev()
                    .map(|key| key.to_string())
                    .collect();
                self.tables[parent].columns.push((
                    format!("{name}_id INT NOT NULL UNIQUE REFERENCES {name}"),
                    values,
                ));
                self.keys.push((parent, format!("{name}_id"), at));
            }
            _ => {
                let at = self.add(name, "{ via = 'subject_id' }", TENANTS);
                let rows = self.tables[at]
                    .owners
                    .clone()
                    .into_iter()
                    .zip([0, parent].into_iter().cycle());
                let (keys, types) = rows
                    .map(|(owner, to)| {
                        (
                            self.pick(to, Some(owner)),
                            format!("'{}'", self.tables[to].name),
                        )
                    })
                    .unzip();
                self.tables[at].columns.extend([
                    ("subject_id INT".to_owned(), keys),
                    ("subject_type TEXT".to_owned(), types),
                ]);
                let other = &self.tables[parent].name;
                writeln!(self.links, "'{name}.subject_id' = {{ type = 'subject_type', types = {{ tenants = 'tenants.id', {other} = '{other}.id' }} }}").unwrap();
            }
        }
    }

    pub(super) fn sample(&self) -> Sample {
        let mut sql = String::new();
        let mut map = "tenant = 'tenants.id'\n[owners]\n".to_owned();
        for Table {
            name,
            line,
            owners,
            columns,
        } in &self.tables
        {
            let definitions = String::from_iter(
                columns
                    .iter()
                    .flat_map(|(definition, _)| [", ", definition]),
            );
            writeln!(
                sql,
                "CREATE TABLE {name} (id INTEGER PRIMARY KEY, mark TEXT NOT NULL{definitions});"
            )
            .unwrap();
            for (key, owner) in owners.iter().enumerate() {
                let values =
                    String::from_iter(columns.iter().flat_map(|(_, values)| [", ", &values[key]]));
                write!(
                    sql,
                    "INSERT INTO {name} VALUES ({key}, '{owner}{key}'{values});"
                )
                .unwrap();
            }
            writeln!(map, "{name} = {line}").unwrap();
        }
        Sample::new(sql, format!("{map}[links]\n{}", self.links))
    }

    /// Checks that tenant 1 gets nothing of others, that its foreign keys hold, and that omissions of some kinds name each
    /// table with missing rows. Returns the number of its own rows that are missing.
    fn check(&self, sample: &Sample, excuses: &[OmissionKind], context: &str) -> usize {
        let mut source = sample
            .select(
                &sample.request(Some("1"), ForeignRows::Unspecified),
                u64::MAX,
            )
            .expect(context);
        let mut lost = 0;
        for Table { name, owners, .. } in &self.tables {
            let marks = (0..)
                .zip(owners)
                .filter(|(_, owner)| ['1', EVERYBODY].contains(owner));
            let wanted = BTreeSet::from_iter(marks.map(|(key, owner)| format!("{owner}{key}")));
            let found = values(&mut source, name, "mark");
            assert!(found.is_subset(&wanted), "{name} has {found:?}: {context}");
            let missing = wanted
                .difference(&found)
                .filter(|mark| mark.starts_with('1'))
                .count();
            let is_named = source.omissions().iter().any(|one| {
                excuses.contains(&one.kind) && (one.name == *name || one.items.contains(name))
            });
            assert!(
                found == wanted || is_named || (missing == 0 && excuses.len() > 1),
                "{name} has only {found:?}: {context}"
            );
            lost += missing;
        }
        for (child, column, parent) in &self.keys {
            let keys = values(&mut source, &self.tables[*parent].name, "id");
            assert!(
                values(&mut source, &self.tables[*child].name, column).is_subset(&keys),
                "{column}: {context}"
            );
        }
        lost
    }
}

pub(super) fn values(source: &mut TenantSource<'_>, table: &str, column: &str) -> BTreeSet<String> {
    let table = source.schema.named(table)[0];
    let column = table.column(column).unwrap();
    let mut found = BTreeSet::new();
    let read = source
        .subset
        .rows(&mut source.input, table, &[column], |row| {
            found.extend(
                row.value(column)?
                    .map(|value| value.text.into_owned())
                    .filter(|text| !text.is_empty()),
            );
            Ok(())
        });
    read.map(|()| found).unwrap()
}

#[test]
fn map_gives_a_tenant_exactly_its_rows_in_a_round_by_indexes_and_from_all_rows() {
    let mut lost = [0, 0];
    for seed in 0..part::size(24, 600) {
        let crosses = seed % 2 == 1;
        let application = Application::random(seed, crosses);
        let mut sample = application.sample();
        let context = format!("seed {seed}: {}\n{}", sample.sql, sample.map);
        lost[usize::from(crosses)] += application.check(&sample, &[OmissionKind::Rows], &context);
        if seed % 3 == 0 {
            sample.map = sample
                .map
                .replace("columns = []", "members = 'members.user_id'");
        }
        if seed % 6 == 0 {
            let lasting = "'members.user_id', members-when = { id = [0, 2, 3, 5, 8] }";
            sample.map = sample.map.replace("'members.user_id'", lasting);
        }
        // Tenant 2 becomes a person, who is also a member of tenants.
        if seed % 4 == 1 {
            let line = "tenants = { column = 'id', when = { id = [0, 1] }, columns = [], members = 'members.mate' }";
            let map = sample.map.replace("tenants = { column = 'id' }", line);
            let mates = "ALTER TABLE members ADD mate INT REFERENCES tenants; UPDATE members SET mate = 2 WHERE id % 3 = 0";
            sample = Sample::new(format!("{} {mates}", sample.sql), map);
        }
        let request = sample.request(Some("1"), ForeignRows::Unspecified);
        let division = sample
            .divide(&["0", "1"], ForeignRows::Unspecified)
            .unwrap();
        assert!(division.warnings().is_empty(), "{context}");
        let part = sample
            .divide_some(&["0", "1"], &[1], ForeignRows::Unspecified)
            .unwrap();
        let sources = [
            sample.select(&request, u64::MAX),
            sample.select(&request, 0),
            division.select(1, &Progress::default()),
            part.select(1, &Progress::default()),
        ];
        let [whole, indexed, divided, partial] = sources.map(|source| {
            (
                source.as_ref().unwrap().omissions().to_vec(),
                outcome(source),
            )
        });
        assert_eq!(indexed, whole, "{context}");
        assert_eq!(divided, whole, "{context}");
        assert_eq!(partial, whole, "{context}");
    }
    assert!(lost[0] == 0 && lost[1] > 0, "{lost:?}");
}

#[test]
fn unedited_draft_gives_away_nothing_and_names_each_gap() {
    let seeds = part::size(24, 600);
    let mut complete = 0;
    // With the last seed, a polymorphic parent seems to be a person's. It was chosen for its gap, so the rate omits it.
    for (index, seed) in (0..).zip((0..seeds).chain([133])) {
        let application = Application::random(seed, false);
        let mut sample = application.sample();
        let drafted = draft(
            sample.open(),
            Default::default(),
            None,
            &[],
            &Progress::default(),
        )
        .unwrap();
        let context = format!("seed {seed}: {}\n{}", sample.sql, drafted.text);
        assert_eq!(drafted.cautions, [""; 0], "{context}");
        sample.map = drafted.text;
        let excuses = [
            OmissionKind::Tables,
            OmissionKind::OwnerlessRows,
            OmissionKind::ColumnsOfOthers,
        ];
        let lost = application.check(&sample, &excuses, &context);
        complete += u64::from(lost == 0 && index < seeds);
    }
    assert!(complete * 10 >= seeds * 9, "{complete}");
}
