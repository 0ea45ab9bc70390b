//! Reads the rows of a tenant from a whole snapshot, a delivery, or the snapshot of an earlier put-back.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::{Engine, Omission, TenantScope};
use snapshot::progress::Progress;
use tables::{
    database::{Database, Description, Scan},
    schema::{Schema, Table},
};

use super::{UploadFolder, refusal, scanned::Scanned};
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::Map,
    subset::{ForeignRows, Request, Subset, paths::Path},
    tenant::lookup,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The tenant returns to its state in the snapshot.
    PutBack,
    /// The tenant is added beside the existing ones.
    NewIds,
}

/// Kind of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Whole,
    /// Some tables of a database.
    Part,
    /// The export of one tenant, which can have blanked secrets and unlinked references.
    Delivery,
    /// The exact state of a tenant before a put-back.
    Undo,
}

/// Relation of a row to the tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    /// The row is the tenant's alone.
    Own,
    /// The row belongs to another tenant too.
    Joint,
    /// The row is in a table of tenants' rows, but neither names a tenant nor has a parent that belongs to one.
    Loose,
    Other,
}

/// Rows of a tenant in a snapshot.
#[derive(Debug)]
pub struct Wanted {
    pub(super) mode: Mode,
    pub(super) origin: Origin,
    pub(super) engine: Engine,
    pub(super) request: Request,
    pub(super) schema: Schema,
    pub(super) subset: Subset,
    /// Lines of each table.
    pub(super) lines: Vec<Vec<(Class, Vec<u8>)>>,
    pub(super) has_large_objects: bool,
    /// Paths of the files in the snapshot, each relative to its source.
    pub files: BTreeSet<String>,
    /// Folders of the target, if the tenant can have forged the snapshot.
    pub(super) folders: Option<Vec<UploadFolder>>,
    /// Columns whose values only look like paths.
    pub(super) not_paths: Vec<String>,
    /// Rules for the parts that the snapshot lacks.
    pub(super) left_out: Vec<String>,
    pub(super) omissions: Vec<Omission>,
    /// Values that erasures have written over possible blanks, by table and column.
    pub(super) overwritten: BTreeMap<(usize, usize), BTreeSet<String>>,
}

impl Wanted {
    /// Selects the rows of the tenant in a database of a snapshot, whose tables have `size_bytes`.
    pub fn read(
        database: Box<dyn Database + '_>,
        size_bytes: u64,
        (request, mode): (Request, Mode),
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let request = Request {
            skips_unlinked_tables: true,
            ..request
        };
        let description = database.description();
        let schema = Schema::read(description)?;
        let origin = Origin::of(description, &request)?;
        let (engine, has_large_objects) = (
            description.source.engine.clone(),
            description.has_large_objects,
        );
        let omissions = description.source.omissions.clone();
        let left_out = Vec::from_iter(description.source.selection.without.iter().cloned());
        let scope = description.source.tenant.clone();
        let own_request = Request {
            map: fitted(&request.map, &schema),
            foreign_rows: match mode {
                Mode::PutBack => ForeignRows::Tolerate,
                Mode::NewIds => request.foreign_rows,
            },
            // Lookups miss the rows whose parent is gone.
            reads_all: origin == Origin::Undo,
            is_moving: mode == Mode::NewIds,
            ..request.clone()
        };
        let scanned = Scanned {
            database,
            size_bytes,
        };
        let input = Input::new(Box::new(scanned), progress);
        let (input, subset) = lookup::select(input, &schema, &own_request, lookup::SIZE_MIN)?;
        let mut wanted = Self {
            mode,
            origin,
            engine,
            request,
            schema,
            subset,
            lines: Vec::new(),
            files: BTreeSet::new(),
            folders: None,
            not_paths: Vec::new(),
            has_large_objects,
            left_out,
            omissions,
            overwritten: BTreeMap::new(),
        };
        wanted.read_lines(input)?;
        wanted.check_tenant(scope.as_ref())?;
        Ok(wanted)
    }

    /// Returns the entries of the map that fit the snapshot.
    #[must_use]
    pub fn map(&self) -> Map {
        fitted(&self.request.map, &self.schema)
    }

    /// Returns the values that the rows of the tenant have in a column such as `tenants.slug`, if the snapshot has it.
    pub fn own_values(&self, column: &str) -> Result<Vec<String>, PrivacyError> {
        let (mut values, mut fields) = (Vec::new(), Vec::new());
        for (table, column) in self.schema.find_column(column).unwrap_or_default() {
            let lines = self.lines[table.index].iter();
            for (_, line) in lines.filter(|(class, _)| *class == Class::Own) {
                let row = Row::split(table, 0, line, &mut fields)?;
                let domain = &table.columns[column].domain;
                values.extend(
                    row.value(column)?
                        .map(|value| domain.without_padding(&value.text).to_owned()),
                );
            }
        }
        Ok(values)
    }

    /// Repeats the selection of a put-back without lookups, so that it knows the class of each row.
    pub(super) fn select_in_all_rows(&self, input: Input<'_>) -> Result<Subset, PrivacyError> {
        let request = Request {
            map: fitted(&self.request.map, &self.schema),
            foreign_rows: ForeignRows::Tolerate,
            reads_all: true,
            ..self.request.clone()
        };
        Ok(lookup::select(input, &self.schema, &request, lookup::SIZE_MIN)?.1)
    }

    fn read_lines(&mut self, mut input: Input<'_>) -> Result<(), PrivacyError> {
        for table in &self.schema.tables {
            let (subset, mut lines) = (&self.subset, Vec::new());
            if self.mode == Mode::NewIds {
                subset.read(&mut input, table, None, |position, line| {
                    let class = match subset.owns_alone(table, position) {
                        true => Class::Own,
                        false
                            if subset.is_joint(table, position)
                                && !subset.scope.has_persons(table.index) =>
                        {
                            Class::Own
                        }
                        false => Class::Other,
                    };
                    lines.push((class, line.to_vec()));
                    Ok(())
                })?;
            } else if subset.has_owners(table.index) {
                input.lines(Scan::all(table.index), |position, line| {
                    match Class::of(subset, table, position) {
                        Class::Other => {}
                        Class::Loose if self.origin != Origin::Undo => {}
                        class => lines.push((class, line.to_vec())),
                    }
                    Ok(())
                })?;
            } else if matches!(subset.path(table.index), Path::Parent(_))
                && self.origin != Origin::Undo
            {
                input.lines(Scan::all(table.index), |position, line| {
                    lines.extend(
                        subset
                            .is_selected(table, position)
                            .then(|| (Class::Other, line.to_vec())),
                    );
                    Ok(())
                })?;
            }
            self.lines.push(lines);
        }
        Ok(())
    }

    /// Fails if the snapshot does not show the tenant, because all its rows would then be deleted.
    fn check_tenant(&self, scope: Option<&TenantScope>) -> Result<(), PrivacyError> {
        let mut classes = self.lines.iter().flatten().map(|(class, _)| *class);
        if self.origin != Origin::Undo && !classes.any(|class| class == Class::Own) {
            return Err(refusal(
                "the snapshot has no row of this tenant",
                "check the value of `--tenant`, and the date of the snapshot",
            ));
        }
        let Some(scope) = scope else {
            return Ok(());
        };
        let names_tenants = |name: &str| {
            self.schema.tables.iter().any(|table| {
                let column = self.subset.scope.columns.by_table[table.index];
                column.is_some_and(|column| {
                    let (own_table, own) = name.rsplit_once('.').unwrap_or(("", name));
                    table.column(own) == Ok(column)
                        && (own_table.is_empty()
                            || (self.schema.named(own_table).iter())
                                .any(|t| t.index == table.index))
                })
            })
        };
        let own = &self.subset.scope;
        let is_same = scope.schema == own.own_schema
            && (scope.key.as_ref())
                .is_none_or(|key| names_tenants(&key.column) && own.value() == Some(&key.value));
        is_same.then_some(()).ok_or_else(|| {
            refusal(
                format!(
                    "the snapshot is that of {}",
                    crate::error::printable(&scope.to_string())
                ),
                "name this tenant in the same way, or choose another snapshot",
            )
        })
    }
}

impl Origin {
    fn of(database: &Description, request: &Request) -> Result<Self, PrivacyError> {
        let source = &database.source;
        // An older export of a tenant from a masked copy shows its origin only in the records of the home.
        if source.masked || memchr::memmem::find(&database.identity, b"masked copy ").is_some() {
            return Err(refusal(
                "the snapshot is a masked copy, whose made-up values would replace the real ones",
                "choose a snapshot of `souverain export`, or a delivery",
            ));
        }
        if !request.has_tenant() {
            return Err(refusal("no tenant is named", "add `--tenant COLUMN=VALUE`"));
        }
        Ok(match source.tenant {
            Some(_) if source.undo => Self::Undo,
            Some(_) => Self::Delivery,
            None if source.selection.is_everything() => Self::Whole,
            None => Self::Part,
        })
    }
}

impl Class {
    pub(super) fn of(subset: &Subset, table: &Table, position: u64) -> Self {
        if subset.owns_alone(table, position) {
            Self::Own
        } else if subset.is_joint(table, position) {
            Self::Joint
        } else if matches!(subset.path(table.index), Path::Child(_) | Path::Column(_))
            && !subset.is_foreign(table, position)
        {
            Self::Loose
        } else {
            Self::Other
        }
    }
}

/// Returns the entries of the map of a live database that an older or partial schema has. Excludes virtual tables.
pub(super) fn fitted(map: &Map, schema: &Schema) -> Map {
    let mut map = map.clone();
    map.labels = None;
    // A table that the snapshot lacks would seem to be renamed.
    map.seen = None;
    for tables in [&mut map.shared, &mut map.exclude, &mut map.framework] {
        tables.retain(|name| !schema.matching(name).is_empty());
    }
    for columns in [
        &mut map.not_tenant,
        &mut map.secret,
        &mut map.not_secret,
        &mut map.withhold,
    ] {
        columns.retain(|name| !schema.columns_named(name).is_empty());
    }
    (map.references).retain(|reference| reference.resolve(schema).is_ok());
    for line in map.owners.iter_mut().flat_map(BTreeMap::values_mut) {
        for pointers in [&mut line.part_of, &mut line.members] {
            pointers.retain(|name| !schema.columns_named(name).is_empty());
        }
    }
    let shadows = schema.tables.iter().filter(|table| table.is_shadow);
    (map.exclude).extend(shadows.map(|table| table.own_name().to_owned()));
    map
}
