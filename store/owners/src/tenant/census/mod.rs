//! Lists the tenants of a database, each with the facts that tell its row from a later one with the same id.

mod creation;
mod likeness;
mod mark;
mod names;
pub(super) mod overlap;

use std::{
    collections::{BTreeSet, HashMap},
    sync::OnceLock,
};

use protocol::manifest::OmissionKind;
use snapshot::{clock::now_ms, progress::Progress};
use tables::{
    database::Database,
    schema::{Schema, Table},
    values::Type,
};

pub(super) use self::{creation::Creation, mark::creation_columns};
use self::{likeness::Commonplaces, mark::MarkColumns};
pub use self::{likeness::Likeness, mark::RowMark};
use super::EachTenant;
use crate::{
    PrivacyError,
    input::Input,
    map::{Map, Role},
    model::{Model, TableKind},
    subset::{
        columns::{self, is_unique},
        schemas::Schemas,
    },
};

/// Columns that name a tenant for people, the best first.
const LABELS: [&str; 7] = [
    "slug",
    "subdomain",
    "handle",
    "name",
    "title",
    "display_name",
    "code",
];
/// Number of schemas from which the search for the table of tenants starts.
const EXAMPLES_MAX: usize = 8;

/// The tenants in one state of a database.
#[derive(Debug, Default)]
pub struct Census {
    rows: Vec<TenantRow>,
    /// Positions in `rows`, by the canonical id.
    by_id: HashMap<String, Vec<usize>>,
    domain: Type,
    /// Column with the ids, if there is a table of tenants.
    column: Option<String>,
    blind_spot: Option<String>,
    has_undated_rows: bool,
    /// The two earliest times of creation in ascending order, in microseconds since 1970.
    earliest_us: Vec<i128>,
    /// Computed on first use, after all rows are read.
    commonplaces: OnceLock<Commonplaces>,
}

#[derive(Clone, Debug)]
pub struct TenantRow {
    pub id: String,
    /// Slug or name.
    pub label: Option<String>,
    pub mark: RowMark,
}

/// Describes the tenants that a census must find.
#[derive(Clone, Copy, Debug)]
pub struct CensusRequest<'a> {
    pub each: &'a EachTenant,
    pub map: &'a Map,
    /// Ids to find. Without a table of tenants, the search ends once it has found them. If empty, it finds all tenants.
    pub ids: &'a [String],
    /// [`RowMark::column`] of an earlier census. A table that has lost the rows of all schemas is not recognised otherwise.
    pub known_column: Option<&'a str>,
}

/// Relation of an id to the row that it had earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowState {
    Same,
    Vanished,
    Replaced,
}

impl Census {
    /// Reads the tenants in the transaction of `database`.
    pub fn read(
        database: &mut dyn Database,
        request: CensusRequest<'_>,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let schema = Schema::read(database.description())?;
        // No virtual table is that of the tenants, so a census need not refuse one.
        let mut map = request.map.clone();
        let shadows = schema.user_tables().filter(|table| table.is_shadow);
        map.exclude
            .extend(shadows.map(|table| table.own_name().to_owned()));
        let request = CensusRequest {
            map: &map,
            ..request
        };
        let model = Model::new(&schema, request.map)?;
        let mut input = Input::new(Box::new(database), &progress.uncounted());
        let mut census = Self::default();
        if request.each.is_schema() {
            census.read_schemas(&mut input, &schema, &model, request)?;
        } else {
            census.read_column(&mut input, &schema, &model, request)?;
        }
        Ok(census)
    }

    /// Returns the census of tenants that each have a database.
    #[must_use]
    pub fn of_databases(ids: &[String]) -> Self {
        let mut census = Self {
            blind_spot: Some("each tenant has a database, and no row".to_owned()),
            ..Self::default()
        };
        ids.iter().for_each(|id| census.add_id(id));
        census
    }

    /// Iterates over the first row of each id.
    pub fn tenants(&self) -> impl Iterator<Item = &TenantRow> {
        let mut seen = BTreeSet::new();
        self.rows
            .iter()
            .filter(move |row| seen.insert(row.id.clone()))
    }

    /// Returns the reason why an id can go to another tenant between two censuses without a trace.
    #[must_use]
    pub fn blind_spot(&self) -> Option<&str> {
        self.blind_spot.as_deref()
    }

    /// Returns the row of an id. If it has several, the mark has only the facts that they share.
    #[must_use]
    pub fn find(&self, id: &str) -> Option<TenantRow> {
        let mut rows = self.rows_of(id);
        let mut first = rows.next()?.clone();
        rows.for_each(|other| first.mark.keep_common(&other.mark));
        Some(first)
    }

    #[must_use]
    pub fn compare(&self, id: &str, earlier: &RowMark) -> RowState {
        let mut state = RowState::Vanished;
        for row in self.rows_of(id) {
            // A schema can outlast its row.
            if row.mark.column.is_none() && earlier.column.is_some() && self.column.is_some() {
                return RowState::Vanished;
            }
            // A migration would have dated all rows. If others are still undated, this row is new.
            if row.mark.contradicts(earlier)
                || row.mark.lacks_names_of(earlier)
                || (self.has_undated_rows && row.mark.has_gained_time(earlier))
            {
                return RowState::Replaced;
            }
            state = RowState::Same;
        }
        state
    }

    /// Returns true if the row of an id seems newer than `since_ms`, although [`Self::compare`] has no two times to compare.
    #[must_use]
    pub fn seems_new(&self, id: &str, earlier: &RowMark, since_ms: u64) -> bool {
        self.rows_of(id)
            .any(|row| row.mark.has_new_time(earlier, since_ms) && self.has_unique_time(&row.mark))
    }

    /// Returns false if other rows were created at the same time, as a migration makes it seem.
    fn has_unique_time(&self, mark: &RowMark) -> bool {
        let mut equal = self.rows.iter().filter(|row| row.mark.has_time_of(mark));
        equal.nth(1).is_none()
    }

    /// Returns true if a row of this census was created after `limit_ms`, and not merely dated by a migration.
    #[must_use]
    pub fn is_late(&self, mark: &RowMark, limit_ms: u64) -> bool {
        let Some((time_us, time)) = mark.earliest_time() else {
            return false;
        };
        // A migration that adds the column gives all existing rows about the same time.
        let is_migrated = match self.earliest_us[..] {
            [first, second] => {
                first > i128::from(limit_ms) * 1000
                    && time_us.max(second) - first <= creation::MIGRATION_US
            }
            _ => false,
        };
        !is_migrated && time.is_late(limit_ms, now_ms())
    }

    /// Returns the row with the primary key and the time of creation of a mark, whatever its id is now.
    #[must_use]
    pub fn follow(&self, earlier: &RowMark) -> Option<&TenantRow> {
        let mut rows = (self.rows.iter())
            .filter(|row| row.mark.has_key_of(earlier) && !row.mark.contradicts(earlier));
        rows.next().filter(|_| rows.next().is_none())
    }

    fn rows_of<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a TenantRow> + use<'a> {
        let positions = self.by_id.get(&*self.domain.canonical(id));
        positions.into_iter().flatten().map(|&at| &self.rows[at])
    }

    fn read_column(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        model: &Model<'_>,
        request: CensusRequest<'_>,
    ) -> Result<(), PrivacyError> {
        let resolved = request.map.resolve(schema)?;
        let name = request.each.to_string();
        let (mut named, key) = columns::find_named(schema, request.map, &resolved, &name)?;
        let only = named.first().copied().filter(|&(table, column)| {
            let table = &schema.tables[table];
            named
                .iter()
                .all(|other| schema.tables[other.0].name() == table.name())
                && (is_unique(table, &[column])
                    || model.is(table, TableKind::Tenants)
                    || LABELS.contains(&&*table.columns[column].name))
        });
        if let Some((table, column)) = key.or(only) {
            let parts = schema.find_column(&schema.tables[table].label(column))?;
            return self.read_table(input, schema, &parts, |_| true);
        }
        self.blind_spot = Some(format!(
            "no foreign key leads from {name} to a table of tenants"
        ));
        named.retain(|(table, _)| resolved.roles[*table] != Role::Excluded);
        if let Some(&(table, column)) = named.first() {
            self.domain = schema.tables[table].columns[column].domain.clone();
        }
        for (table, column) in named {
            // The tables can differ in the spellings that they take for the same.
            let domain = &schema.tables[table].columns[column].domain;
            let wanted = request
                .ids
                .iter()
                .map(|id| (domain.canonical(id), id.as_str()));
            let wanted: HashMap<_, _> = wanted.collect();
            input.rows(&schema.tables[table], &[column], |row| {
                if let Some(id) = row.value(column)? {
                    let known = wanted.get(&*domain.canonical(&id.text)).copied();
                    self.add_id(known.unwrap_or(&id.text));
                }
                Ok(())
            })?;
            if !request.ids.is_empty() && request.ids.iter().all(|id| self.has(id)) {
                break;
            }
        }
        Ok(())
    }

    fn read_schemas(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        model: &Model<'_>,
        request: CensusRequest<'_>,
    ) -> Result<(), PrivacyError> {
        self.blind_spot = Some("no table of tenants names the schemas".to_owned());
        if let Some(name) = &schema.name {
            self.add_id(name);
            return Ok(());
        }
        let schemas = Schemas::new(schema, model);
        if !schema.syntax.features().has_schemas {
            return Ok(schemas.check("")?);
        }
        let names = BTreeSet::from_iter(schemas.names());
        let wanted = request.ids.iter().map(String::as_str);
        let wanted = Vec::from_iter(wanted.filter(|id| names.contains(id)));
        let all = names.iter().filter(|_| request.ids.is_empty());
        let mut parts = request
            .known_column
            .and_then(|name| schema.find_column(name).ok());
        let mut alike = BTreeSet::new();
        for &example in wanted.iter().chain(all).take(EXAMPLES_MAX) {
            if parts.is_some() {
                break;
            }
            let mut twins = schemas.twins(&[example].into());
            if let [found] = &schemas.registries(input, model, example, &twins)?[..] {
                let (table, column) = found.column;
                parts = Some(schema.find_column(&schema.tables[table].label(column))?);
            }
            twins.insert(example.to_owned());
            if twins.len() > alike.len() {
                alike = twins;
            }
        }
        match parts {
            Some(parts) => self.read_table(input, schema, &parts, |id| names.contains(id))?,
            None => alike.iter().for_each(|id| self.add_id(id)),
        }
        wanted.iter().for_each(|id| self.add_id(id));
        Ok(())
    }

    /// Reads the table of tenants. `parts` has the column with the ids in each partition.
    fn read_table(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        parts: &[(&Table, usize)],
        is_tenant: impl Fn(&str) -> bool,
    ) -> Result<(), PrivacyError> {
        for &(table, column) in parts {
            let mut marks = MarkColumns::find(schema, table, column);
            let omissions = input.database.description().source.omissions.iter();
            let withheld: Vec<String> = omissions
                .filter(|one| one.kind == OmissionKind::Columns && one.name == table.name())
                .flat_map(|one| one.items.clone())
                .collect();
            marks.retain(|column| !withheld.contains(&table.columns[column].name));
            let label = LABELS.iter().find_map(|name| table.column(name).ok());
            self.domain = table.columns[column].domain.clone();
            self.column = Some(table.label(column));
            self.blind_spot = marks.blind_spot(schema, table);
            let needed = BTreeSet::from_iter(marks.positions().chain(label));
            input.rows(table, &Vec::from_iter(needed), |row| {
                let Some(id) = row.value(column)?.filter(|id| is_tenant(&id.text)) else {
                    return Ok(());
                };
                let label = label.map(|label| row.value(label)).transpose()?.flatten();
                self.add(TenantRow {
                    id: self.domain.without_padding(&id.text).to_owned(),
                    label: label.map(|label| label.text.into_owned()),
                    mark: marks.read(row)?,
                });
                Ok(())
            })?;
        }
        Ok(())
    }

    #[must_use]
    pub fn has(&self, id: &str) -> bool {
        self.rows_of(id).next().is_some()
    }

    /// Adds a tenant without a row, unless its id is known.
    fn add_id(&mut self, id: &str) {
        if !self.has(id) {
            self.add(TenantRow {
                id: id.to_owned(),
                label: None,
                mark: RowMark::default(),
            });
        }
    }

    fn add(&mut self, row: TenantRow) {
        let id = self.domain.canonical(&row.id).into_owned();
        self.by_id.entry(id).or_default().push(self.rows.len());
        self.has_undated_rows |= row.mark.is_undated();
        if let Some((time_us, _)) = row.mark.earliest_time() {
            self.earliest_us.push(time_us);
            self.earliest_us.sort_unstable();
            self.earliest_us.truncate(2);
        }
        self.rows.push(row);
    }
}
