//! Restores into another engine: `--allow-loss`, `--save-sql`, and the report of a conversion.

use std::{
    collections::{HashMap, HashSet},
    io::Write,
    path::{Path, PathBuf},
    sync::Arc,
};

use connectors::{
    Buckets,
    conversion::{self, Conversion, Loss, target_of},
    database::StoredDatabase,
};
use protocol::manifest::StreamKind;
use snapshot::{
    blocks::Blocks,
    import::{ImportError, PlannedSource},
    target::{Target, TargetError},
};
use tables::{convert::LeftOut, values::LossKind};

use super::{
    Sequence, Settings,
    conversion_report::{ConversionReport, options_for},
};
use crate::{
    Error, Session,
    output_file::{OutputFile, cannot_write},
    text::Printable,
};

/// Ending of the file with the SQL that is not converted, unless the user names one.
const SCRIPT_SUFFIX: &str = ".not-converted.sql";

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct ConversionOptions {
    /// Convert this column to another engine although it loses something (see --dry-run); can be repeated
    #[arg(long, value_name = "TABLE.COLUMN")]
    pub allow_loss: Vec<String>,
    /// Save the SQL of the objects that are not converted in this file [default: NAME.not-converted.sql]
    #[arg(long, value_name = "FILE")]
    pub save_sql: Option<PathBuf>,
}

/// Conversions of a restore, by the position of their source in its [`Sequence`].
#[derive(Debug, Default)]
pub(crate) struct Conversions {
    all: Vec<Option<Arc<Conversion>>>,
    /// Positions of the converted sources, for each database.
    groups: Vec<Vec<usize>>,
    options: ConversionOptions,
}

/// SQL of the objects that are not converted, in a file that is not published yet.
pub(crate) struct Script(Option<(OutputFile, PathBuf)>);

impl Conversions {
    /// Reads the schemas and values of the sources that go to another engine. The erasures must be applied.
    ///
    /// Without `examines`, it saves a search for losses if the import would be refused at the first one anyway.
    pub(crate) fn plan(
        session: &Session,
        blocks: &dyn Blocks,
        sequence: &Sequence<'_>,
        settings: &Settings,
        examines: bool,
    ) -> Result<Self, Error> {
        let (snapshot, options) = (sequence.snapshot, settings.conversion.clone());
        let examines = examines || !options.allow_loss.is_empty();
        let mut all = Vec::new();
        for part in &sequence.sources {
            let (Some(target), Some(first)) = (target_of(part), part.streams.first()) else {
                all.push(None);
                continue;
            };
            refuse_options(settings)?;
            let (_step, index) = (
                session.step("reading the values"),
                first.meta.source as usize,
            );
            let mut database = StoredDatabase::open(blocks, snapshot, index, &session.progress)?;
            let tables =
                (part.streams.iter()).filter(|stream| stream.meta.kind == StreamKind::Table);
            let selected = tables
                .map(|stream| &*stream.meta.name)
                .collect::<HashSet<_>>();
            let is_selected = |name: &str| selected.contains(name);
            let mut conversion = Conversion::new(&mut database, target, &is_selected, examines)?;
            allow(&mut conversion, &options.allow_loss);
            all.push(Some(conversion));
        }
        let groups = groups(&sequence.sources, &all);
        for group in groups.iter().filter(|group| group.len() > 1) {
            let members = all.iter_mut().enumerate();
            let members =
                members.filter_map(|(at, one)| one.as_mut().filter(|_| group.contains(&at)));
            conversion::join(&mut Vec::from_iter(members));
        }
        let conversions = Self {
            all: all.into_iter().map(|one| one.map(Arc::new)).collect(),
            groups,
            options,
        };
        conversions.refuse_unknown_names()?;
        Ok(conversions)
    }

    /// Returns the conversion of the source at a position of the sequence.
    pub(crate) fn of(&self, position: usize) -> Option<&Arc<Conversion>> {
        self.all.get(position)?.as_ref()
    }

    fn iter(&self) -> impl Iterator<Item = &Conversion> {
        self.all.iter().flatten().map(|conversion| &**conversion)
    }

    /// Opens a target for each source, which converts its streams if necessary.
    pub(super) fn open_targets(
        &self,
        planned: &[PlannedSource<'_>],
        buckets: &Buckets,
    ) -> Result<Vec<Box<dyn Target>>, TargetError> {
        let mut converting = HashMap::new();
        for group in &self.groups {
            let members = group.iter().filter_map(|&at| {
                let source = planned[at].streams.first()?.meta.source;
                Some((source, self.of(at)?.clone()))
            });
            let opened = conversion::open_targets(members.collect(), &planned[group[0]].target)?;
            converting.extend(group.iter().zip(opened));
        }
        let mut targets = Vec::new();
        for (position, part) in planned.iter().enumerate() {
            match converting.remove(&position) {
                Some(target) => targets.push(target),
                None => targets.extend(connectors::open_targets(
                    std::slice::from_ref(part),
                    buckets,
                )?),
            }
        }
        Ok(targets)
    }

    /// Returns true for a table that only the engine of its source needs.
    pub(super) fn ignores(&self, position: usize, kind: StreamKind, name: &str) -> bool {
        (self.of(position)).is_some_and(|conversion| conversion.ignores(kind, name))
    }

    pub(crate) fn reports(&self, planned: &[PlannedSource<'_>]) -> Vec<ConversionReport> {
        let pairs = planned.iter().zip(&self.all);
        let reports = pairs.filter_map(|(part, conversion)| {
            Some(ConversionReport::new(part, conversion.as_ref()?))
        });
        reports.collect()
    }

    /// Fails if a known loss is not allowed, with a warning for each.
    pub(crate) fn refuse_losses(&self, session: &Session) -> Result<(), Error> {
        let losses = self.iter().flat_map(|conversion| &conversion.losses);
        let refused = Vec::from_iter(losses.filter(|loss| !loss.allowed));
        let Some(options) = options_for(&refused) else {
            for loss in self.iter().flat_map(|conversion| &conversion.losses) {
                session.log_entry.add_detail("allowed-loss", &loss.name());
            }
            return Ok(());
        };
        for loss in &refused {
            let text = format!("{loss}; with `--allow-loss`, {}", loss.kind.effect());
            session.warn("would-lose", Printable(&text))?;
        }
        let mut names = Vec::from_iter(refused.iter().map(|loss| loss.name()));
        names.dedup();
        let message = format!(
            "the conversion would lose something in {}",
            Printable(&names.join(", "))
        );
        let remedy = match refused.iter().all(|loss| loss.kind == LossKind::LeftOut) {
            true => "make these ordinary columns or tables",
            false => "correct these rows",
        };
        Err(Error::failed(message).with_hint(format!(
            "{remedy} in the source, or add `{options}`; the target is unchanged"
        )))
    }

    /// Replaces the failure of an import with the report of all its losses, if it has any that were not searched for.
    pub(crate) fn explain(
        &self,
        session: &Session,
        blocks: &dyn Blocks,
        (sequence, settings): (&Sequence<'_>, &Settings),
        error: ImportError,
    ) -> Error {
        let may_be_loss = matches!(
            error,
            ImportError::Target(TargetError::Unsuitable(_) | TargetError::Database { .. })
        );
        let refusal = (may_be_loss && self.iter().any(|conversion| !conversion.is_examined))
            .then(|| Self::plan(session, blocks, sequence, settings, true).ok())
            .flatten()
            .and_then(|examined| examined.refuse_losses(session).err());
        refusal.unwrap_or_else(|| error.into())
    }

    /// Writes the SQL of the objects that are not converted, for [`Conversions::conclude`].
    pub(crate) fn write_script(&self, planned: &[PlannedSource<'_>]) -> Result<Script, Error> {
        let objects = self
            .iter()
            .flat_map(|conversion| &conversion.written.left_out);
        let objects = Vec::from_iter(objects.cloned());
        let first = planned.iter().find(|part| target_of(part).is_some());
        let Some(part) = first.filter(|_| !objects.is_empty()) else {
            return Ok(Script(None));
        };
        let path = (self.options.save_sql.clone()).unwrap_or_else(|| default_script_path(part));
        let write = || {
            let mut file = OutputFile::replacing_own(&path, &LeftOut::script(&[]))?;
            let written = file
                .writer()
                .write_all(LeftOut::script(&objects).as_bytes());
            written.map_err(|cause| cannot_write(&path, &cause))?;
            file.sync().map(|()| file)
        };
        let file = write().map_err(|error| {
            let error = error.within("cannot save the SQL of the objects that are not converted");
            error.with_hint("choose another file with `--save-sql FILE`; the target is unchanged")
        })?;
        Ok(Script(Some((file, path))))
    }

    /// Publishes the script after a restore, and says how the targets differ from their sources.
    pub(crate) fn conclude(&self, session: &Session, Script(script): Script) -> Result<(), Error> {
        let path = script
            .map(|(file, path)| file.publish().map(|()| path))
            .transpose()?;
        for conversion in self.iter() {
            for column in &conversion.retyped {
                session.note(Printable(&column.to_string()));
            }
            for loss in &conversion.losses {
                let text = format!("{loss}; {}", loss.kind.effect());
                session.caution("allowed-loss", Printable(&text))?;
            }
            for object in &conversion.written.renamed {
                session.caution("renamed", Printable(&object.to_string()))?;
            }
            for object in &conversion.written.left_out {
                session.caution(
                    "not-converted",
                    Printable(&format!("not converted: {object}")),
                )?;
            }
        }
        path.map_or(Ok(()), |path| {
            let text = format!(
                "the SQL of the objects that are not converted is in {}",
                path.display()
            );
            session.caution("not-converted", Printable(&text))
        })
    }

    fn refuse_unknown_names(&self) -> Result<(), Error> {
        let is_in = |conversion: &Conversion, given: &str| {
            let tables = &conversion.schema.tables;
            let is_lost = |loss: &Loss| is_named(given, conversion, &loss.table, &loss.column);
            conversion.losses.iter().any(is_lost)
                || tables.iter().any(|table| {
                    let mut columns = table.columns.iter();
                    columns
                        .any(|column| is_named(given, conversion, &table.source_name, &column.name))
                })
        };
        let is_unknown = |given: &&String| !self.iter().any(|conversion| is_in(conversion, given));
        match self.options.allow_loss.iter().find(is_unknown) {
            Some(given) if self.iter().next().is_some() => {
                let message = format!("`--allow-loss {}` names no column", Printable(given));
                Err(Error::usage(message)
                    .with_hint("`--dry-run` lists the columns that would lose something"))
            }
            _ => Ok(()),
        }
    }
}

/// Returns the positions of the converted sources. Plain files with the same target are together.
fn groups(planned: &[PlannedSource<'_>], all: &[Option<Conversion>]) -> Vec<Vec<usize>> {
    let mut groups = Vec::<Vec<usize>>::new();
    for (position, part) in planned.iter().enumerate() {
        let takes = |group: &&mut Vec<usize>| {
            let first = &planned[group[0]];
            first.target == part.target && conversion::can_share([first, part], &part.target)
        };
        match groups.iter_mut().find(takes) {
            _ if all[position].is_none() => {}
            Some(group) => group.push(position),
            None => groups.push(vec![position]),
        }
    }
    groups
}

fn refuse_options(settings: &Settings) -> Result<(), Error> {
    match (settings.skip_damaged, settings.grants) {
        (true, _) => Err(Error::usage("`--skip-damaged` does not work with a conversion").with_hint(
            "restore into the engine of the source first, export that copy, and convert its snapshot",
        )),
        (_, true) => Err(Error::usage("owners and privileges cannot be converted").with_hint("leave out `--grants`")),
        _ => Ok(()),
    }
}

fn allow(conversion: &mut Conversion, names: &[String]) {
    let mut losses = std::mem::take(&mut conversion.losses);
    for loss in &mut losses {
        loss.allowed =
            (names.iter()).any(|given| is_named(given, conversion, &loss.table, &loss.column));
    }
    conversion.losses = losses;
}

/// Returns true if a value of `--allow-loss` names a column: alone, with its table, or with its table in the default schema.
fn is_named(given: &str, conversion: &Conversion, table: &str, column: &str) -> bool {
    let names_table = |name: &str| {
        name == table
            || conversion.schema.tables.iter().any(|known| {
                known.source_name == table && known.namespace.is_none() && known.name == name
            })
    };
    let names_column = |name: &str| {
        let before = name.strip_suffix(column);
        before.is_some_and(|before| {
            before.is_empty() || before.strip_suffix('.').is_some_and(names_table)
        })
    };
    names_column(given) || given.split(',').any(names_column)
}

/// Returns a path beside a database that is a file, and otherwise one in the working directory.
fn default_script_path(part: &PlannedSource<'_>) -> PathBuf {
    let file = connectors::source_path(&part.target.to_string_lossy());
    let mut path = match file.filter(|file| file.parent().is_some_and(Path::is_dir)) {
        Some(file) => file.into_os_string(),
        None => (part.source.name)
            .replace(|c: char| c == '/' || c.is_control(), "_")
            .into(),
    };
    path.push(SCRIPT_SUFFIX);
    path.into()
}
