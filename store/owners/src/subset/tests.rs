//! Compares the rows that a translated map selects on random schemas with a closure by brute force.

use std::collections::BTreeSet;

use snapshot::progress::Progress;

use super::*;
use crate::toml_file::from_toml;

const ROWS: usize = 7;

/// Table and id of a row.
type RowId = (usize, usize);

#[derive(Clone, Copy, PartialEq)]
enum Form {
    Simple,
    Composite,
    Undeclared,
    Polymorphic,
    InJson,
}

/// Random database. Table 0 has a column for the tenant, and its row 0 belongs to tenant 1.
struct Model {
    /// Tenant of each row, if the table has a column for it.
    tenants: Vec<Option<[Option<usize>; ROWS]>>,
    /// Child table, parent table, and the parent of each row.
    references: Vec<(usize, usize, Form, [Option<usize>; ROWS])>,
    shared: Option<usize>,
}

impl Model {
    fn random(random: &mut fastrand::Rng) -> Self {
        let count = random.usize(2..7);
        let values = |random: &mut fastrand::Rng, limit: usize, percent| {
            [(); ROWS].map(|()| (random.u8(..100) < percent).then(|| random.usize(..limit)))
        };
        let mut tenants: Vec<_> = (0..count)
            .map(|table| (table == 0 || random.u8(..4) == 0).then(|| values(random, 2, 80)))
            .collect();
        tenants[0].as_mut().unwrap()[0] = Some(1);
        let (forms, density) = (
            [
                Form::Simple,
                Form::Composite,
                Form::Undeclared,
                Form::Polymorphic,
                Form::InJson,
            ],
            random.u8(10..90),
        );
        let references = (0..random.usize(count..3 * count))
            .map(|_| {
                (
                    random.usize(..count),
                    random.usize(..count),
                    forms[random.usize(..5)],
                    values(random, ROWS, density),
                )
            })
            .collect();
        Self {
            tenants,
            references,
            shared: (random.u8(..4) == 0).then(|| random.usize(1..count)),
        }
    }

    /// Returns the SQL of the database, and its map.
    fn sql(&self) -> (String, String) {
        let (mut sql, mut map) = (
            String::new(),
            self.shared
                .map(|table| format!("shared = ['t{table}']\n"))
                .unwrap_or_default(),
        );
        let literal =
            |value: Option<usize>| value.map_or("NULL".to_owned(), |value| value.to_string());
        for (table, tenants) in self.tenants.iter().enumerate() {
            let (mut columns, mut keys) = (
                format!(
                    "id INTEGER PRIMARY KEY, a INT, b TEXT, {}",
                    if tenants.is_some() { "tenant" } else { "other" }
                ),
                String::new(),
            );
            let mut rows: Vec<String> = (0..ROWS)
                .map(|id| {
                    format!(
                        "{id}, {}, {}, {}",
                        id / 3,
                        id % 3,
                        literal(tenants.and_then(|tenants| tenants[id]))
                    )
                })
                .collect();
            for (n, (_, parent, form, parents)) in self
                .references
                .iter()
                .enumerate()
                .filter(|(_, reference)| reference.0 == table)
            {
                columns += &format!(", r{n}, s{n}");
                let declared = format!(
                    "[[reference]]\nfrom = 't{table}.r{n}'\nto = 't{parent}.id'\njoint = true\n"
                );
                match form {
                    Form::Simple => keys += &format!(", FOREIGN KEY (r{n}) REFERENCES T{parent}"),
                    Form::Composite => {
                        keys += &format!(", FOREIGN KEY (r{n}, s{n}) REFERENCES t{parent} (a, b)")
                    }
                    Form::Undeclared => map += &declared,
                    Form::Polymorphic => map += &format!("{declared}when.s{n} = 'yes'\n"),
                    Form::InJson => map += &format!("{declared}path = '$.ids[*]'\n"),
                }
                for (row, id) in rows.iter_mut().zip(parents) {
                    *row += &match (form, id) {
                        (Form::Composite, Some(id)) => format!(", {}, {}", id / 3, id % 3),
                        (Form::Composite | Form::Polymorphic, None) => ", 0, NULL".to_owned(),
                        (Form::InJson, _) => format!(
                            ", json_object('id', 0, 'ids', json_array({})), 0",
                            literal(*id)
                        ),
                        _ => format!(", {}, 'yes'", literal(*id)),
                    };
                }
            }
            sql += &format!(
                "CREATE TABLE t{table} ({columns}, UNIQUE (a, b){keys}); INSERT INTO t{table} VALUES ({});",
                rows.join("), (")
            );
        }
        (sql, map)
    }

    /// Returns each row with each of its parents.
    fn edges(&self) -> Vec<(RowId, RowId)> {
        let edges = self.references.iter().flat_map(|(child, parent, _, ids)| {
            (0..ROWS).filter_map(|id| Some(((*child, id), (*parent, ids[id]?))))
        });
        edges.collect()
    }

    /// Returns the rows whose own column names a tenant.
    fn of_tenant(&self, tenant: usize) -> BTreeSet<RowId> {
        let tables = (0..self.tenants.len()).filter(|&table| Some(table) != self.shared);
        let rows = tables.flat_map(|table| (0..ROWS).map(move |id| (table, id)));
        rows.filter(|&(table, id)| self.tenants[table].is_some_and(|all| all[id] == Some(tenant)))
            .collect()
    }

    /// Returns the rows that lead to a tenant, and do not name the other one.
    fn reached(&self, tenant: usize) -> BTreeSet<RowId> {
        let of_other = self.of_tenant(1 - tenant);
        closure(self.of_tenant(tenant), &reversed(&self.edges()), |row| {
            Some(row.0) != self.shared && !of_other.contains(&row)
        })
    }

    fn has_dispute(&self) -> bool {
        !self.reached(0).is_disjoint(&self.reached(1))
    }

    /// Returns the selected rows, or the kind of the error.
    fn expected(&self, policy: ForeignRows) -> Result<BTreeSet<RowId>, &'static str> {
        let (tables, is_ordinary) = (0..self.tenants.len(), |table: usize| {
            Some(table) != self.shared
        });
        let keyed = tables
            .clone()
            .filter(|&table| self.tenants[table].is_some() && is_ordinary(table));
        let links: Vec<_> = self
            .references
            .iter()
            .map(|reference| (reference.0, reference.1))
            .collect();
        let mut reached = closure(keyed.clone().collect(), &reversed(&links), is_ordinary);
        reached.extend(self.shared);
        if closure(reached, &links, |_| true).len() < tables.len() {
            return Err("no path");
        }
        let edges = self.edges();
        let rows_of = |table: usize| (0..ROWS).map(move |id| (table, id));
        let of_tenant = |tenant| self.of_tenant(tenant);
        let mut own = self.reached(1);
        let foreign = closure(of_tenant(0), &reversed(&edges), |row| {
            is_ordinary(row.0) && !own.contains(&row)
        });
        // Each declared reference has `joint = true`.
        let leads_to = |(table, id): RowId, by_key: bool, rows: &BTreeSet<RowId>| {
            self.references.iter().any(|(child, parent, form, ids)| {
                *child == table
                    && matches!(form, Form::Simple | Form::Composite) == by_key
                    && ids[id].is_some_and(|id| rows.contains(&(*parent, id)))
            })
        };
        let is_disputed = |&row: &RowId| {
            leads_to(row, true, &foreign) && !leads_to(row, false, &(&own | &foreign))
        };
        if policy == ForeignRows::Unlink && own.difference(&of_tenant(1)).any(is_disputed) {
            return Err("foreign");
        }
        own.extend(self.shared.into_iter().flat_map(rows_of));
        let selected = closure(own, &edges, |row| {
            policy != ForeignRows::Unlink || !foreign.contains(&row)
        });
        if policy == ForeignRows::Refuse && !selected.is_disjoint(&of_tenant(0)) {
            Err("foreign")
        } else {
            Ok(selected)
        }
    }
}

fn reversed<T: Copy>(edges: &[(T, T)]) -> Vec<(T, T)> {
    edges.iter().map(|&(from, to)| (to, from)).collect()
}

fn closure<T: Copy + Ord>(
    mut set: BTreeSet<T>,
    edges: &[(T, T)],
    accepts: impl Fn(T) -> bool,
) -> BTreeSet<T> {
    while let Some((_, to)) = edges
        .iter()
        .find(|(from, to)| set.contains(from) && !set.contains(to) && accepts(*to))
    {
        set.insert(*to);
    }
    set
}

fn select(url: &str, request: &Request) -> Result<BTreeSet<RowId>, PrivacyError> {
    let mut input = Input::new(
        connectors::open_database(url.as_ref())?,
        &Progress::default(),
    );
    let schema = Schema::read(input.database.description())?;
    let request = request.completed(&mut input, &schema)?;
    let subset = Subset::select(&mut input, &schema, request.map.resolve(&schema)?, &request)?;
    let mut rows = BTreeSet::new();
    for table in &schema.tables {
        subset.rows(&mut input, table, &[0], |row| {
            rows.insert((table.index, row.value(0)?.unwrap().text.parse().unwrap()));
            Ok(())
        })?;
    }
    Ok(rows)
}

#[test]
fn random_schemas_give_the_closure_of_a_brute_force_search() {
    let mut outcomes = BTreeMap::<_, u32>::new();
    let mut equal = 0;
    let seeds = part::size(200, 1000);
    for seed in 0..u64::from(seeds) {
        let (model, file) = (
            Model::random(&mut fastrand::Rng::with_seed(seed)),
            tempfile::NamedTempFile::new().unwrap(),
        );
        let (sql, map) = model.sql();
        let script =
            format!("PRAGMA foreign_keys = OFF; PRAGMA synchronous = OFF; BEGIN; {sql} COMMIT");
        rusqlite::Connection::open(file.path())
            .unwrap()
            .execute_batch(&script)
            .unwrap();
        for foreign_rows in [
            ForeignRows::Refuse,
            ForeignRows::Unlink,
            ForeignRows::Include,
        ] {
            let request = Request {
                map: from_toml(&map).unwrap(),
                tenant: "tenant=1".parse().ok(),
                foreign_rows,
                ..Request::default()
            };
            let found =
                select(&format!("sqlite:{}", file.path().display()), &request).map_err(|error| {
                    match error {
                        PrivacyError::Rules(_) if error.to_string().contains("no owner") => {
                            "no path"
                        }
                        PrivacyError::ForeignRows { .. } => "foreign",
                        error => panic!("seed {seed}: {error}"),
                    }
                });
            let context = format!("seed {seed}, {foreign_rows:?}: {sql}\n{map}");
            let expected = model.expected(foreign_rows);
            equal += u32::from(found == expected);
            if let Ok(rows) = &found {
                // Rows of two tenants stay behind, and a row that is not the tenant's brings fewer parents.
                let least = if model.has_dispute() {
                    model.of_tenant(1)
                } else {
                    model.reached(1)
                };
                let most = expected.or_else(|_| model.expected(ForeignRows::Include));
                assert!(rows.is_superset(&least), "{context}");
                assert!(rows.is_subset(&most.unwrap()), "{context}");
                assert!(
                    foreign_rows == ForeignRows::Include || rows.is_disjoint(&model.of_tenant(0)),
                    "{context}"
                );
            } else {
                assert_eq!(found, expected, "{context}");
            }
            *outcomes.entry(found.err()).or_default() +=
                u32::from(foreign_rows == ForeignRows::Refuse);
        }
    }
    assert!(equal > seeds * 3 * 4 / 5, "{equal}");
    assert!(
        outcomes.len() == 3 && outcomes.values().all(|count| *count > seeds / 10),
        "{outcomes:?}"
    );
}
