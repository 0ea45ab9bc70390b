//! Exports the rows, large objects and files of one tenant.

pub(crate) mod conceal;
mod draft;
mod files;
mod secrets;

use std::collections::BTreeSet;

use connectors::database::Database;
use protocol::{
    manifest::{SourceMeta, SourceWarning, StreamKind, WarningKind},
    selection::Selection,
};
use snapshot::{
    progress::Progress,
    source::{Source, SourceError},
    writing::{SnapshotWriter, StreamWriter},
};

pub use draft::{MapDraft, draft};
pub use files::{FilePattern, Tree};

use self::{
    conceal::{Concealment, Sequences},
    secrets::Blanks,
};
use crate::{
    PrivacyError,
    input::{Input, Row},
    model::Model,
    output::Output,
    schema::{Schema, Table},
    subset::{Request, Subset, TableCount, Tenant},
};

/// Selected rows of a tenant, in an open database. It must be the first source of its export.
pub struct TenantSource<'a> {
    input: Input<'a>,
    schema: Schema,
    subset: Subset,
    /// SQL before and after the rows.
    scripts: [String; 2],
    sequences: Sequences,
    blanks: Blanks,
    tenant: Option<Tenant>,
    /// Hash of everything that decided on the selection.
    digest: String,
    large_objects: BTreeSet<u32>,
}

impl<'a> TenantSource<'a> {
    /// Reads the keys of all rows, and selects those of a tenant.
    pub fn select(
        database: Box<dyn Database + 'a>,
        request: Request,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        assert!(request.has_tenant(), "the caller has checked its options");
        let mut schema = Schema::read(database.description())?;
        let mut input = Input::new(database, progress);
        let map = request.map.resolve(&schema)?;
        let mut subset = Subset::select(&mut input, &schema, map, &request)?;
        let model = Model::new(&schema, &request.map)?;
        let concealment = Concealment::new(&mut input, &schema, &model, &mut subset)?;
        let blanks = Blanks::new(&mut input, &schema, &model, &request.map, &mut subset)?;
        concealment.remove_keys(&mut schema);
        let edits = [schema.common_edits(), concealment.edits].concat();
        let scripts = schema.script.edited(edits);
        schema.forget_sql();
        let mut source = Self {
            input,
            schema,
            subset,
            scripts,
            sequences: concealment.sequences,
            blanks,
            tenant: request.tenant.clone(),
            digest: request.digest(),
            large_objects: BTreeSet::new(),
        };
        if source.input.database.description().has_large_objects {
            source.select_large_objects()?;
        }
        Ok(source)
    }

    #[must_use]
    pub fn counts(&self) -> Vec<TableCount> {
        self.subset.counts(&self.schema, &[])
    }

    /// Returns warnings for the operator. They can describe other tenants, so the snapshot does not contain them.
    #[must_use]
    pub fn warnings(&self) -> Vec<SourceWarning> {
        let SourceMeta {
            warnings,
            selection,
            name,
            ..
        } = &self.input.database.description().source;
        let partial = (!selection.is_everything()).then(|| {
            WarningKind::Other.with(format!(
                "the snapshot contains only a part of {name}, so rows of the tenant may be missing"
            ))
        });
        partial
            .into_iter()
            .chain(warnings.iter().chain(&self.subset.warnings).cloned())
            .collect()
    }

    /// Returns the warnings that mean no lost data.
    #[must_use]
    pub fn cautions(&self) -> &[String] {
        &self.subset.cautions
    }

    /// Selects the large objects that the selected rows name in columns of the type `oid`.
    fn select_large_objects(&mut self) -> Result<(), PrivacyError> {
        for table in &self.schema.tables {
            let holds_id = |column: &usize| {
                matches!(
                    table.columns[*column].domain.sql.rsplit('.').next(),
                    Some("oid" | "lo" | "oid[]" | "lo[]")
                )
            };
            for column in (0..table.columns.len()).filter(holds_id) {
                self.subset.rows(&mut self.input, table, &[column], |row| {
                    let ids = row
                        .value(column)?
                        .map(|value| value.text)
                        .unwrap_or_default();
                    self.large_objects.extend(
                        ids.split(['{', ',', '}'])
                            .filter_map(|id| id.parse::<u32>().ok()),
                    );
                    Ok(())
                })?;
            }
        }
        if self.large_objects.is_empty() {
            self.subset.warnings.push(WarningKind::MissingRows.with("all large objects are left out: no row of the tenant names one in a column of the type oid"));
        }
        Ok(())
    }

    fn write(&mut self, mut output: Output<'_>) -> Result<(), PrivacyError> {
        let [before, after] = &self.scripts;
        output.script(StreamKind::Before, before)?;
        for table in self
            .schema
            .tables
            .iter()
            .filter(|table| self.subset.has_table(table))
        {
            output.table(&table.description, &table.entrance, |stream| {
                let rows = Rows {
                    subset: &self.subset,
                    blanks: &self.blanks,
                    sequences: &mut self.sequences,
                };
                rows.write(&mut self.input, table, stream)
            })?;
        }
        if !self.large_objects.is_empty() {
            let mut stream = output.large_objects();
            self.input.large_objects(true, |id, line| {
                Ok(stream.write(if self.large_objects.contains(&id) {
                    line
                } else {
                    b""
                })?)
            })?;
            stream.finish(b"")?;
        }
        output.script(
            StreamKind::After,
            &[after, &*self.sequences.to_sql(self.schema.syntax)].concat(),
        )
    }

    fn scope(&self) -> String {
        let tenant = self
            .tenant
            .iter()
            .map(|Tenant { column, value }| format!("{column}={value}"));
        let schema = self
            .subset
            .scope
            .own_schema
            .iter()
            .map(|name| format!("schema {name}"));
        format!("tenant {}", Vec::from_iter(tenant.chain(schema)).join(", "))
    }
}

/// Selected rows on their way to the export.
struct Rows<'a> {
    subset: &'a Subset,
    blanks: &'a Blanks,
    sequences: &'a mut Sequences,
}

impl Rows<'_> {
    fn write(
        self,
        input: &mut Input<'_>,
        table: &Table,
        stream: &mut StreamWriter<'_>,
    ) -> Result<(), PrivacyError> {
        let has_secrets = !self.blanks.columns(table).is_empty();
        let is_plain = !has_secrets && !self.sequences.concern(table);
        let (mut fields, mut blanked) = (Vec::new(), Vec::new());
        let read = self.subset.read(input, table, None, |number, line| {
            if is_plain {
                return Ok(stream.write(line)?);
            }
            let row = Row::split(table, number, line, &mut fields)?;
            self.sequences.add(row)?;
            if !has_secrets || self.subset.owns_alone(table, number) {
                return Ok(stream.write(line)?);
            }
            blanked.clear();
            self.blanks.write(row, &mut blanked)?;
            Ok(stream.write(&blanked)?)
        });
        read.map(drop)
    }
}

impl Source for TenantSource<'_> {
    fn size_hint(&self) -> Option<u64> {
        None
    }

    /// Each tenant is a source of its own, with its own keys, reuse and retention.
    fn identity(&self) -> Vec<u8> {
        [
            &self.input.database.description().identity[..],
            b"\0",
            self.scope().as_bytes(),
        ]
        .concat()
    }

    fn part_identity(&self) -> Vec<u8> {
        self.identity()
    }

    fn selection(&self) -> Selection {
        Selection {
            only: [self.scope()].into(),
            without: [format!("other rows (map {})", self.digest)].into(),
        }
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        // The export counts the bytes that it receives.
        self.input.progress = self.input.progress.uncounted();
        self.write(Output::new(output, self.input.database.description()))?;
        Ok(SourceMeta {
            selection: self.selection(),
            warnings: Vec::new(),
            grants: Vec::new(),
            dialect: None,
            ..self.input.database.description().source.clone()
        })
    }
}
