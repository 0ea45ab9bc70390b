//! Restores a database into another engine.
//!
//! [`Conversion::new`] reads the schema, and the values that decide the types. [`open_targets`] then wraps the usual
//! target of the other engine, which gets the streams that an export of its own would have.

mod casts;
mod checks;
mod column;
pub(crate) mod compare;
pub(crate) mod examine;
pub(crate) mod group;
mod keys;
mod loss;
mod meaning;
mod measures;
pub(crate) mod row_numbers;
pub(crate) mod rows;
pub(crate) mod scan;
mod survey;
mod target;
pub(crate) mod unchecked;

use std::{ffi::OsStr, fmt, sync::Arc};

use protocol::manifest::{SourceMeta, StreamKind};
use snapshot::{
    import::PlannedSource,
    source::SourceError,
    target::{Target, TargetError},
};
use tables::{
    convert::{Blueprint, Converter, ValueWriter, Written},
    database::{Database, Description},
};

use self::scan::{Findings, Scanner};
pub use self::{
    casts::{AppliedCast, CastRule, InvalidCastRule, Proposal, apply_casts},
    group::{can_share, join},
    loss::Loss,
    meaning::{Change, ChangeKind},
    survey::Retyped,
};
use crate::{connector::Connector, environment, registry};

/// Returns the connector of the target if a source needs a conversion to get there.
#[must_use]
pub fn target_of(part: &PlannedSource<'_>) -> Option<&'static dyn Connector> {
    registry::of(&part.source.engine).ok()?.converter()?;
    let target = database_at(&part.target)?;
    (part.format.is_none() && target.about().engine != part.source.engine).then_some(target)
}

/// Returns the connector of a target that can take converted tables.
pub(crate) fn database_at(given: &OsStr) -> Option<&'static dyn Connector> {
    let target = registry::by_prefix(&environment::resolve(given).ok()?)?;
    target.converter()?.writer().map(|_| target)
}

/// Opens a target for each conversion into the database `given`. Each comes with the index of its source in the manifest, and
/// several must have passed [`join`].
pub fn open_targets(
    group: Vec<(u32, Arc<Conversion>)>,
    given: &OsStr,
) -> Result<Vec<Box<dyn Target>>, TargetError> {
    let Some((_, first)) = group.first() else {
        return Ok(Vec::new());
    };
    let tables = group.iter().flat_map(|(_, member)| &member.written.tables);
    let names = Vec::from_iter(tables.map(|table| &*table.description.name));
    let inner = (first.target).open_target_for(&environment::resolve(given)?, &names)?;
    let len = group.len();
    let adapter = target::Adapter::new(group, inner)?;
    Ok(group::share(Box::new(adapter), len))
}

/// Plan for the conversion of one source.
pub struct Conversion {
    /// Tables with the types that their values need, and without the constraints that their rows break.
    pub schema: Blueprint,
    pub written: Written,
    /// All losses if [`Conversion::is_examined`], and otherwise none.
    pub losses: Vec<Loss>,
    pub retyped: Vec<Retyped>,
    pub casts: Vec<AppliedCast>,
    /// All proposals if the caller has asked for a search for losses, and otherwise the notable ones.
    pub proposals: Vec<Proposal>,
    pub changes: Vec<Change>,
    /// All values were read, and the target gets a replacement for each lost one. Otherwise the first loss fails the import.
    pub is_examined: bool,
    description: Description,
    writer: &'static dyn ValueWriter,
    target: &'static dyn Connector,
}

impl Conversion {
    /// Plans to convert the tables of the selected streams. Searches for losses if `examines` is true, or one is known.
    pub fn new(
        database: &mut dyn Database,
        target: &'static dyn Connector,
        is_selected: &dyn Fn(&str) -> bool,
        examines: bool,
    ) -> Result<Self, SourceError> {
        Self::with_casts(database, target, is_selected, examines, &[])
    }

    /// Plans as [`Conversion::new`] does, after [`apply_casts`].
    pub fn with_casts(
        database: &mut dyn Database,
        target: &'static dyn Connector,
        is_selected: &dyn Fn(&str) -> bool,
        examines: bool,
        rules: &[CastRule],
    ) -> Result<Self, SourceError> {
        let description = database.description().clone();
        let source = registry::of(&description.source.engine)?;
        let writer = target.converter().and_then(Converter::writer);
        let (Some(converter), Some(writer)) = (source.converter(), writer) else {
            let (source, target) = (source.about().noun, target.about().noun);
            let what = format!("cannot convert {source} to {target}");
            return Err(SourceError::Unsupported { what });
        };
        let mut schema = Blueprint::read(converter, database)?;
        select(&mut schema, &description, is_selected);
        let casts = apply_casts(database, &mut schema, rules)?;
        let mut scanner = Scanner {
            database,
            description: &description,
            writer,
        };
        let mut findings = Findings::default();
        let has_types = source.about().has_types;
        let retyped = survey::run(&mut scanner, &mut schema, has_types, &mut findings)?;
        let mut written = writer.schema().write_schema(&schema);
        let loses_objects = written.left_out.iter().any(|object| object.loses_values);
        let mut losses = Vec::from_iter(casts.iter().filter_map(|cast| cast.loss.clone()));
        let is_examined = examines
            || !losses.is_empty()
            || keys::have_casts(&schema)
            || loses_objects
            || !findings.is_empty()
            || keys::have_doubtful_references(&scanner, &schema);

        if is_examined {
            examine::run(&mut scanner, &mut schema, &mut findings)?;
            written = writer.schema().write_schema(&schema);
            losses.extend(examine::describe(
                &mut scanner,
                &schema,
                &written,
                findings,
            )?);
        }
        let proposals = casts::propose(&mut scanner, &schema, &retyped, examines)?;
        // No application queries a plain file.
        let changes = converter.writer().map_or_else(Vec::new, |source| {
            meaning::changes(&description, source.habits(), writer, &schema, &written)
        });
        Ok(Self {
            schema,
            written,
            losses,
            retyped,
            casts,
            proposals,
            changes,
            is_examined,
            description,
            writer,
            target,
        })
    }

    /// Returns true for the streams of tables that only the engine of the source needs.
    #[must_use]
    pub fn ignores(&self, kind: StreamKind, name: &str) -> bool {
        let mut parts = self.schema.tables.iter().flat_map(|table| &table.parts);
        kind == StreamKind::Table
            && !parts.any(|part| self.description.tables[part.table].name == name)
    }

    /// Describes the source as one of the engine of the target.
    fn source_meta(&self) -> SourceMeta {
        SourceMeta {
            engine: self.target.about().engine,
            version: None,
            grants: Vec::new(),
            dialect: None,
            ..self.description.source.clone()
        }
    }
}

impl fmt::Debug for Conversion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Conversion({})", self.description.source.name)
    }
}

/// Removes the tables and partitions whose streams are not selected.
pub(crate) fn select(
    schema: &mut Blueprint,
    description: &Description,
    is_selected: &dyn Fn(&str) -> bool,
) {
    if (description.tables.iter()).all(|table| is_selected(&table.name)) {
        return;
    }
    for table in &mut schema.tables {
        (table.parts).retain(|part| is_selected(&description.tables[part.table].name));
    }
    schema.retain(|table| !table.parts.is_empty());
    // Nobody has asked for values outside of the selected tables.
    (schema.left_out).retain(|object| object.table.is_some() || !object.loses_values);
}
