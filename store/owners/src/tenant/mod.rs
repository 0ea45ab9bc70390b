//! Exports the rows, large objects and files of one tenant.

mod absent;
mod analysis;
mod census;
pub mod changes;
pub mod conceal;
mod content;
mod decisions;
mod division;
mod draft;
mod files;
mod lookup;
mod name;
pub mod put_back;
mod secrets;
#[cfg(test)]
mod tests;
mod write;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use protocol::{
    manifest::{Legend, Omission, SourceMeta, SourceWarning, TenantKey, TenantScope, WarningKind},
    selection::Selection,
};
use serde::Serialize;
use snapshot::{
    progress::Progress,
    source::{Source, SourceError},
    writing::SnapshotWriter,
};
use tables::{
    database::{Database, Description},
    rows::TableDescription,
    schema::Schema,
};

pub use census::{Census, CensusRequest, Likeness, RowMark, RowState, TenantRow};
pub use decisions::{EarlierColumns, draft_for_plan, newly_seen, translate, waits};
pub use division::{
    Division, EachTenant, ExportableTable, FrameReader, FrameWriter, RowKeys, StrayGroup, Strays,
    Survey, TableOwner, describe, survey,
};
pub use draft::{MapDraft, draft};
pub use files::{
    FileClaims, FileDigest, FileDigests, FileIndex, FilePattern, FileWatch, SelectedFiles, Tree,
};
pub use lookup::dangling::BrokenKeys;
pub use name::TenantName;

use self::{
    analysis::Analysis,
    conceal::{Concealment, Sequences},
    secrets::Blanks,
};
use crate::{
    PrivacyError,
    input::{Input, Row},
    large_objects::{add_large_objects, holds_large_object},
    output::Output,
    person_columns::{PersonColumns, PersonRows},
    subset::{OwnerCount, Request, Seed, Subset, TableCount, Tenant, settled::Extent},
};

/// Maximum size of the labels in bytes. It is far below that of a manifest.
const LEGEND_SIZE_MAX: usize = 4 << 20;

/// Selected rows of a tenant, in an open database. It must be the first source of its export.
pub struct TenantSource<'a> {
    input: Input<'a>,
    schema: Arc<Schema>,
    /// Descriptions that replace those in `schema`, which name the tables of other tenants.
    descriptions: BTreeMap<usize, TableDescription>,
    subset: Subset,
    /// SQL before and after the rows.
    scripts: [String; 2],
    sequences: Sequences,
    blanks: Blanks,
    persons: Arc<[PersonColumns]>,
    /// Warnings for the manifest.
    gaps: Vec<SourceWarning>,
    omissions: Vec<Omission>,
    legend: Legend,
    tenant: Option<Tenant>,
    /// Value of `{id}` in the patterns for files, if it is only a part of the name of the schema.
    id: Option<String>,
    /// Hash of everything that decided on the selection.
    digest: String,
    large_objects: BTreeSet<u32>,
    /// The source is part of a [`Division`], which gives the warnings about the whole database.
    is_divided: bool,
}

/// Rows of a table, or of all its partitions, in the export of a tenant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TableShare {
    pub name: String,
    pub rows: u64,
    /// The table is excluded, so no tenant gets its rows.
    pub is_withheld: bool,
    /// Hash of the names of its columns.
    pub shape: u32,
}

impl<'a> TenantSource<'a> {
    /// Selects the rows of a tenant: by the indexes of a large live database, or else from the keys of all rows.
    pub fn select(
        database: Box<dyn Database + 'a>,
        request: Request,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        assert!(request.has_tenant(), "the caller has checked its options");
        let schema = Schema::read(database.description())?;
        let input = Input::new(database, progress);
        let (input, mut subset) = lookup::select(input, &schema, &request, lookup::SIZE_MIN)?;
        subset.scope.add_waiting_code(&schema, &request);
        subset.warnings.extend(subset.scope.undecided_warnings());
        subset.find_referrers(&schema)?;
        Self::alone(input, schema, subset, &request)
    }

    /// Does the same as [`TenantSource::select`]. Random placeholders are the same in each export with this secret [`Seed`].
    pub fn select_seeded(
        database: Box<dyn Database + 'a>,
        mut request: Request,
        seed: &[u8; 32],
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        request.seed = Some(Seed::lasting(seed));
        Self::select(database, request, progress)
    }

    /// Returns a source that is no part of a [`Division`].
    fn alone(
        input: Input<'a>,
        schema: Schema,
        subset: Subset,
        request: &Request,
    ) -> Result<Self, PrivacyError> {
        let analysis = Analysis::new(schema, &request.map)?;
        let mut source = Self::new(input, &analysis, subset, request, false)?;
        drop(analysis);
        if let Some(schema) = Arc::get_mut(&mut source.schema) {
            schema.forget_sql();
        }
        Ok(source)
    }

    fn new(
        mut input: Input<'a>,
        analysis: &Analysis,
        mut subset: Subset,
        request: &Request,
        is_divided: bool,
    ) -> Result<Self, PrivacyError> {
        let schema = Arc::clone(analysis.schema());
        let model = analysis.model();
        let cache = is_divided.then_some(&analysis.removals);
        let concealment =
            Concealment::new(&mut input, &schema, model, &request.map, &mut subset, cache)?;
        let blanks = Blanks::new(&mut input, &schema, model, request, &mut subset)?;
        let mut descriptions = concealment.descriptions(&schema);
        absent::describe(&schema, &subset.scope, &mut descriptions);
        let mut edits = absent::edits(&schema, &subset.scope);
        edits.extend(
            analysis
                .common_edits
                .iter()
                .chain(&concealment.edits)
                .cloned(),
        );
        let scripts = schema.edited(edits);
        let mut legend = subset.legend(&schema, &request.map);
        if serde_json::json!(legend).to_string().len() > LEGEND_SIZE_MAX {
            legend.clear();
            subset.cautions.push(format!(
                "the labels of the map are left out: they need more than {} MiB",
                LEGEND_SIZE_MAX >> 20
            ));
        }

        // The export of a delivery lacks what the delivery lacked.
        let earlier = input
            .database
            .description()
            .source
            .omissions
            .iter()
            .cloned();
        let omissions = Vec::from_iter(BTreeSet::from_iter(
            earlier
                .chain(subset.omissions(&schema))
                .chain(absent::omissions(&schema, &subset.scope))
                .chain(concealment.omission())
                .chain(blanks.omissions(&schema)),
        ));
        let mut source = Self {
            omissions,
            legend,
            input,
            schema,
            descriptions,
            subset,
            scripts,
            sequences: concealment.sequences,
            blanks,
            persons: analysis.persons.clone(),
            tenant: request.tenant.clone(),
            id: None,
            gaps: Vec::new(),
            digest: request.digest(),
            large_objects: BTreeSet::new(),
            is_divided,
        };
        if source.input.database.description().has_large_objects {
            source.select_large_objects()?;
        }
        Ok(source)
    }

    /// Sets the value of `{id}` in the patterns for files.
    #[must_use]
    pub fn with_id(mut self, id: &str) -> Self {
        self.id = Some(id.to_owned());
        self
    }

    /// Returns the warnings that reading the whole database has caused.
    #[must_use]
    pub fn database_warnings(&self) -> &[SourceWarning] {
        &self.input.database.description().source.warnings
    }

    /// Tells the tenant in the manifest that its snapshot lacks something.
    pub fn record_gap(&mut self, gap: SourceWarning) {
        self.gaps.push(gap);
    }

    /// Tells the tenant of data that the selection does not know to be missing.
    pub fn record_omission(&mut self, omission: Omission) {
        self.omissions.push(omission);
    }

    /// Returns the warnings of the manifest.
    #[must_use]
    pub fn gaps(&self) -> &[SourceWarning] {
        &self.gaps
    }

    /// Returns all that the snapshot lacks.
    #[must_use]
    pub fn omissions(&self) -> &[Omission] {
        &self.omissions
    }

    /// Counts the rows of each table by their owner, after a pass over all rows. It also reads the tables that stay behind.
    pub fn owner_counts(&mut self) -> Result<Vec<OwnerCount>, PrivacyError> {
        let subset = &self.subset;
        OwnerCount::of_tables(&self.schema, &subset.scope, |table, counts| {
            let size =
                subset
                    .scope
                    .count_unread(&mut self.input, table, subset.path(table.index))?;
            subset.count_owners(table, size, counts);
            Ok(())
        })
    }

    /// Counts the selected rows. The numbers of all rows are known only if the whole database was read for this tenant.
    #[must_use]
    pub fn counts(&self) -> Vec<TableCount> {
        let mut counts = self.subset.counts(&self.schema, &[]);
        if self.is_divided || self.subset.extent != Extent::Whole {
            counts.iter_mut().for_each(|count| count.of = None);
        }
        counts
    }

    /// Returns the tables as the tenant may see them: without the schemas and partitions of others.
    #[must_use]
    pub fn tables(&self) -> Vec<TableShare> {
        let shape = |table: &tables::schema::Table| {
            let mut hasher = blake3::Hasher::new();
            for column in table.columns.iter().filter(|column| !column.is_rowid) {
                hasher.update(column.name.as_bytes()).update(&[0]);
            }
            let [a, b, c, d, ..] = *hasher.finalize().as_bytes();
            u32::from_be_bytes([a, b, c, d])
        };
        let tables = self.schema.user_tables();
        let by_name: BTreeMap<&str, _> = tables.map(|table| (table.name(), table)).collect();

        let share = |count: TableCount| TableShare {
            shape: shape(by_name[&*count.table]),
            name: count.table,
            rows: count.rows,
            is_withheld: count.of.is_none(),
        };
        let counts = self.subset.counts(&self.schema, &[]);
        counts.into_iter().map(share).collect()
    }

    /// Returns the names of the tables of which each tenant gets all rows.
    #[must_use]
    pub fn shared_tables(&self) -> BTreeSet<String> {
        let shared = (self.schema.user_tables()).filter(|table| self.subset.is_shared(table.index));
        shared.map(|table| table.name().to_owned()).collect()
    }

    /// Reads the selected rows that name persons.
    pub fn read_persons(&mut self, found: &mut impl PersonRows) -> Result<(), PrivacyError> {
        let mut input = Input::new(
            Box::new(&mut *self.input.database),
            &self.input.progress.uncounted(),
        );
        let subset = &self.subset;
        let mut fields = Vec::new();
        for columns in self.persons.iter() {
            let table = &self.schema.tables[columns.table];
            if !subset.has_table(table) {
                continue;
            }
            let has_rows = subset.count(table) > 0;
            found.add_table(columns, has_rows);
            if !has_rows {
                continue;
            }
            let secrets = self.blanks.columns(table);
            subset.read(&mut input, table, None, |number, line| {
                let is_shown = |column| {
                    !subset.hides(table, number, column)
                        && (secrets.iter().all(|(secret, _)| *secret != column)
                            || subset.owns_secrets(table, number))
                };
                found.add_row(
                    columns,
                    Row::split(table, number, line, &mut fields)?,
                    is_shown,
                )
            })?;
        }
        Ok(())
    }

    #[must_use]
    pub fn name(&self) -> TenantName {
        let schema = self.subset.scope.own_schema.clone().map(TenantName::Schema);
        (schema.or(self.tenant.clone().map(TenantName::from))).expect("a source has a tenant")
    }

    /// Returns the engine and the name of the database with a zero byte between them, as the tag of an erasure has them.
    #[must_use]
    pub fn database_name(&self) -> String {
        let source = &self.input.database.description().source;
        format!("{}\0{}", source.engine, source.name)
    }

    /// Returns warnings for the operator. They can describe other tenants, so the snapshot does not contain them.
    #[must_use]
    pub fn warnings(&self) -> Vec<SourceWarning> {
        let mut warnings = match self.is_divided {
            true => Vec::new(),
            false => source_warnings(self.input.database.description()),
        };
        warnings.extend_from_slice(&self.subset.warnings);
        warnings
    }

    /// Returns the warnings that mean no lost data.
    #[must_use]
    pub fn cautions(&self) -> &[String] {
        &self.subset.cautions
    }

    /// Selects the large objects that the selected rows name in columns of the type `oid`.
    fn select_large_objects(&mut self) -> Result<(), PrivacyError> {
        for table in &self.schema.tables {
            let holds_id = |column: &usize| holds_large_object(&table.columns[*column]);
            for column in (0..table.columns.len()).filter(holds_id) {
                let is_secret = self
                    .blanks
                    .columns(table)
                    .iter()
                    .any(|(own, _)| *own == column);
                self.subset.rows(&mut self.input, table, &[column], |row| {
                    if is_secret && !self.subset.owns_secrets(table, row.number) {
                        return Ok(());
                    }
                    add_large_objects(row, column, &mut self.large_objects)?;
                    Ok(())
                })?;
            }
        }
        (self.input.database).limit_large_objects(&self.large_objects);
        if self.large_objects.is_empty() && !self.is_divided {
            self.subset.warnings.push(WarningKind::MissingRows.with("all large objects are left out: no row of the tenant names one in a column of the type oid"));
        }
        Ok(())
    }

    fn scope(&self) -> TenantScope {
        scope(
            self.tenant.as_ref(),
            self.subset.scope.own_schema.as_deref(),
        )
    }
}

/// Returns the identity of the [`TenantSource`] that a request selects.
#[must_use]
pub fn source_identity(database: &Description, request: &Request) -> Vec<u8> {
    let scope = scope(request.tenant.as_ref(), request.tenant_schema.as_deref());
    identity(database, &scope)
}

fn identity(database: &Description, scope: &TenantScope) -> Vec<u8> {
    [&database.identity[..], b"\0", scope.to_string().as_bytes()].concat()
}

fn scope(tenant: Option<&Tenant>, schema: Option<&str>) -> TenantScope {
    TenantScope {
        key: tenant
            .cloned()
            .map(|Tenant { column, value }| TenantKey { column, value }),
        schema: schema.map(str::to_owned),
    }
}

/// Returns the warnings that reading a database has caused.
fn source_warnings(database: &Description) -> Vec<SourceWarning> {
    let SourceMeta {
        warnings,
        selection,
        name,
        ..
    } = &database.source;
    let partial = (!selection.is_everything()).then(|| {
        WarningKind::Other.with(format!(
            "the snapshot contains only a part of {name}, so rows of the tenant may be missing"
        ))
    });
    partial
        .into_iter()
        .chain(warnings.iter().cloned())
        .collect()
}

impl Source for TenantSource<'_> {
    fn size_hint(&self) -> Option<u64> {
        None
    }

    /// Each tenant is a source of its own, with its own keys, reuse and retention.
    fn identity(&self) -> Vec<u8> {
        identity(self.input.database.description(), &self.scope())
    }

    fn part_identity(&self) -> Vec<u8> {
        self.identity()
    }

    fn purged_tables(&self) -> Vec<String> {
        let rules = self
            .subset
            .scope
            .rules
            .iter()
            .flat_map(|rules| rules.iter());
        let tables = self.schema.tables.iter().zip(rules);
        tables
            .filter(|(table, rule)| rule.is_purged && self.subset.has_table(table))
            .flat_map(|(table, _)| table.names.clone())
            .collect()
    }

    fn selection(&self) -> Selection {
        Selection {
            only: [self.scope().to_string()].into(),
            without: [format!("other rows (map {})", self.digest)].into(),
        }
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        // The export counts the bytes that it receives.
        self.input.progress = self.input.progress.uncounted();
        let written = self.write(Output::new(output, self.input.database.description()));
        // A connection that gave up waiting must not hide the error that has stopped the export.
        crate::input::stop_if_asked(&self.input.progress)?;
        written?;

        let whole = &self.input.database.description().source;
        let mut selection = self.selection();
        if whole.masked {
            selection.only.insert("masked rows".to_owned());
        }
        Ok(SourceMeta {
            tenant: Some(self.scope()),
            warnings: self.gaps.clone(),
            omissions: self.omissions.iter().map(Omission::for_manifest).collect(),
            legend: self.legend.clone(),
            ..whole.part(selection)
        })
    }
}
