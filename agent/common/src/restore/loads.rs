//! Imports into tables that exist: `--merge` and `--data-only`.

use std::slice;

use connectors::loader::{Destination, Load, LoadError, Remark, Request};
use snapshot::{
    import::{self, ImportError, PlannedSource},
    location,
    target::{Deletion, TargetError},
};

use super::{losses::is_named, table_reader::TableReader};
use crate::{Error, Session, text::Printable};

/// Sources with the existing tables of their common target.
pub(super) struct Paired {
    destination: Destination,
    /// Each load with the position of its source.
    loads: Vec<(usize, Load)>,
}

impl Paired {
    /// Returns `None` if the import creates its tables.
    pub(super) fn find(reader: &TableReader<'_>, group: &[usize]) -> Result<Option<Self>, Error> {
        let settings = reader.settings;
        if settings.replace.data_only {
            let paired = Self::read(reader, group)?.ok_or_else(|| {
                let target = redacted(&reader.sources[group[0]]);
                Error::from(TargetError::OtherSchema(format!(
                    "{target} has none of the tables of the snapshot"
                )))
                .with_hint(
                    "run the migrations of the application there first, or leave out `--data-only`",
                )
            });
            return paired.map(Some);
        }
        if !settings.merge || settings.skip_damaged || settings.grants || settings.keep_going {
            return Ok(None);
        }
        match Self::read(reader, group) {
            // A restore also takes a schema that is no text, and says itself what is wrong with a target.
            Err(_) if settings.conversion.casts.is_empty() => Ok(None),
            paired => paired,
        }
    }

    fn read(reader: &TableReader<'_>, group: &[usize]) -> Result<Option<Self>, Error> {
        let mut destination = Destination::read(&reader.sources[group[0]].target)?;
        if !destination.has_tables() {
            return Ok(None);
        }
        let mut loads = Vec::new();
        for &position in group {
            let request = Request {
                is_selected: &reader.selection(position),
                casts: &reader.settings.conversion.casts,
                replaces_rows: reader.settings.replace.data_only,
            };
            loads.push((
                position,
                Load::new(&mut reader.open(position)?, &mut destination, request)?,
            ));
        }
        let has_tables = loads.iter().any(|(_, load)| !load.is_empty());
        Ok(has_tables.then_some(Self { destination, loads }))
    }

    /// Returns true if the target has all tables and columns.
    pub(super) fn is_complete(&self) -> bool {
        self.loads.iter().all(|(_, load)| load.is_complete())
    }

    /// Warns that new tables will stand beside existing ones with nearly the same names.
    pub(super) fn warn_of_namesakes(&self, session: &Session) -> Result<(), Error> {
        let names = Vec::from_iter(self.loads.iter().flat_map(|(_, load)| load.namesakes()));
        if names.is_empty() {
            return Ok(());
        }
        let text = format!(
            "`--merge` creates tables beside these, whose names are spelled differently: {}; `--data-only` fills them instead",
            names.join(", ")
        );
        session.caution("existing-schema", Printable(&text))
    }

    /// Returns true if the tables are those of the source, in the same engine. A restore then copies the rows as they are, and also
    /// brings sequences and large objects.
    pub(super) fn is_for_restore(&self, reader: &TableReader<'_>) -> bool {
        let (position, load) = &self.loads[0];
        if !load.casts.is_empty() || load.changes_types() {
            return false;
        }
        let part = slice::from_ref(&reader.sources[*position]);
        let check = || {
            let targets = connectors::open_targets(part, &reader.settings.buckets)?;
            let options = reader.settings.import_options();
            import::check(
                reader.blocks,
                reader.snapshot,
                part,
                targets,
                options,
                &reader.session.progress,
            )
        };
        !matches!(
            check(),
            Err(ImportError::Target(TargetError::OtherSchema(_)))
        )
    }

    /// Checks the target, and searches for losses. With `examines`, it finds all that the import would fail for.
    pub(super) fn plan(
        mut self,
        reader: &TableReader<'_>,
        examines: bool,
    ) -> Result<Vec<(usize, Load)>, Error> {
        let _step = reader.session.step("reading the values");
        let allowed = &reader.settings.conversion.allow_loss;
        for (position, load) in &mut self.loads {
            let mut database = reader.open(*position)?;
            load.inspect(&mut database, &self.destination)?;
            load.examine(&mut database, examines || !allowed.is_empty())?;
            if examines {
                load.examine_keys(&mut database)?;
            }
            load.allow(&|schema, table, column| {
                allowed
                    .iter()
                    .any(|given| is_named(given, schema, table, column))
            });
        }
        Ok(self.loads)
    }
}

/// Returns the rows that a load replaces, if there are any.
pub(super) fn deletion(part: &PlannedSource<'_>, load: &Load) -> Option<Deletion> {
    let objects = Vec::from_iter(
        load.tables()
            .iter()
            .filter_map(|table| match table.replaced {
                0 => None,
                1 => Some(format!("1 row of table {}", table.name)),
                rows => Some(format!("{rows} rows of table {}", table.name)),
            }),
    );
    (!objects.is_empty()).then(|| Deletion {
        target: redacted(part),
        objects,
        ..Deletion::default()
    })
}

/// Reports what the user should know before a load begins.
pub(super) fn announce(session: &Session, load: &Load) -> Result<(), Error> {
    for remark in &load.remarks {
        match remark {
            Remark::Note(text) => session.note(Printable(text)),
            Remark::Migrations(text) => session.caution("migrations-differ", Printable(text))?,
            Remark::Assumption(text) => session.caution("existing-schema", Printable(text))?,
            Remark::Difference(text) => session.warn("restore-differs", Printable(text))?,
        }
    }
    Ok(())
}

/// Reports the casts of a load, and the remarks of its engine.
pub(super) fn conclude(session: &Session, load: &Load) -> Result<(), Error> {
    for cast in &load.casts {
        session.note(Printable(&cast.to_string()));
    }
    let mut cautions = load.cautions.get().into_iter().flatten();
    cautions.try_for_each(|text| session.caution("existing-schema", Printable(text)))
}

fn redacted(part: &PlannedSource<'_>) -> String {
    location::redact(&part.target.to_string_lossy())
}

impl From<LoadError> for Error {
    fn from(error: LoadError) -> Self {
        match error {
            LoadError::Source(error) => error.into(),
            LoadError::Target(error) => error.into(),
        }
    }
}
