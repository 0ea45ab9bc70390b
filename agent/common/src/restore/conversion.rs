//! Plans the sources whose values are converted: for new tables in another engine, or for tables that exist.

use std::{
    collections::{BTreeMap, HashMap},
    io::Write,
    path::{Path, PathBuf},
    sync::Arc,
};

use connectors::{
    Buckets,
    conversion::{self, CastRule, Conversion, Loss, target_of},
    loader::{self, Load},
};
use protocol::manifest::StreamKind;
use snapshot::{
    blocks::Blocks,
    import::{ImportError, PlannedSource},
    target::{Deletion, Target, TargetError},
};
use tables::convert::{Blueprint, Guard, LeftOut};

use super::{
    Sequence, Settings, casts,
    conversion_report::ConversionReport,
    loads::{self, Paired},
    losses::{self, Obstacle, is_named},
    table_reader::TableReader,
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
    /// Accept a loss that --dry-run names: in a column, of the `rules` that the target lacks, or of the rest of a source; can be repeated
    #[arg(long, value_name = "TABLE.COLUMN")]
    pub allow_loss: Vec<String>,
    /// Read this column as a type, such as boolean, uuid, unix-ms or date-dmy (see --dry-run); can be repeated
    #[arg(long = "cast", value_name = "COLUMN=TYPE")]
    pub casts: Vec<CastRule>,
    /// Save the SQL of the objects that are not converted in this file [default: NAME.not-converted.sql]
    #[arg(long, value_name = "FILE")]
    pub save_sql: Option<PathBuf>,
}

/// Conversions of a restore, by the position of their source in its [`Sequence`].
#[derive(Debug, Default)]
pub(crate) struct Conversions {
    /// Sources that get new tables.
    all: BTreeMap<usize, Arc<Conversion>>,
    /// Sources that go into existing tables.
    loads: BTreeMap<usize, Arc<Load>>,
    /// Positions of the sources with tables, for each database.
    groups: Vec<Vec<usize>>,
    options: ConversionOptions,
}

/// SQL of the objects that are not converted, in a file that is not published yet.
pub(crate) struct Script(Option<(OutputFile, PathBuf)>);

impl Conversions {
    /// Reads the schemas and values of the sources that are converted. The erasures must be applied.
    ///
    /// Without `examines`, it saves a search for losses if the import would be refused at the first one anyway.
    pub(crate) fn plan(
        session: &Session,
        blocks: &dyn Blocks,
        sequence: &Sequence<'_>,
        settings: &Settings,
        examines: bool,
    ) -> Result<Self, Error> {
        let reader = TableReader {
            session,
            blocks,
            snapshot: sequence.snapshot,
            sources: &sequence.sources,
            settings,
        };
        let mut planned = Self {
            options: settings.conversion.clone(),
            ..Self::default()
        };
        for group in groups(&sequence.sources) {
            planned.plan_group(&reader, &group, examines)?;
            planned.groups.push(group);
        }
        if settings.replace.data_only && planned.loads.is_empty() {
            return Err(
                Error::usage("`--data-only` needs tables, and a database as their target")
                    .with_hint("name a database as `sqlite:PATH` or by its URL, in the export and in `--into`"),
            );
        }
        let mut names = planned.options.allow_loss.clone();
        let sources = &sequence.sources;
        names.retain(|name| {
            name != losses::RULES && sources.iter().all(|one| one.source.name != *name)
        });
        let plans = Vec::from_iter(planned.plans());
        losses::refuse_unknown_names(&names, &plans)?;
        let of_loads = planned.loads.values().flat_map(|load| &load.casts);
        let applied = planned
            .iter()
            .flat_map(|conversion| &conversion.casts)
            .chain(of_loads);
        casts::refuse_unused(&planned.options.casts, applied, !plans.is_empty())?;
        Ok(planned)
    }

    /// Decides whether the sources of one database are restored, converted to new tables, or loaded into existing ones.
    fn plan_group(
        &mut self,
        reader: &TableReader<'_>,
        group: &[usize],
        examines: bool,
    ) -> Result<(), Error> {
        let Some(paired) = Paired::find(reader, group)? else {
            self.all.extend(convert(reader, group, examines)?);
            return Ok(());
        };
        let first = &reader.sources[group[0]];
        let is_merge = !reader.settings.replace.data_only;
        if is_merge && target_of(first).is_none() && paired.is_for_restore(reader) {
            return Ok(());
        }
        // A conversion can add the missing tables, and finds those that it has renamed, if the others are as it would make them.
        if is_merge && target_of(first).is_some() && !paired.is_complete() {
            let converted = convert(reader, group, examines)?;
            let mut targets = conversion::open_targets(
                members(&converted, reader.sources, group),
                &first.target,
            )?;
            if let Ok(()) | Err(TargetError::PowerfulRole { .. }) =
                targets[0].check(first.source, reader.settings.import_options())
            {
                self.all.extend(converted);
                return paired.warn_of_namesakes(reader.session);
            }
        }
        let loads = paired.plan(reader, examines)?.into_iter();
        self.loads
            .extend(loads.map(|(position, load)| (position, Arc::new(load))));
        Ok(())
    }

    /// Returns the conversion of the source at a position of the sequence, if it gets new tables.
    pub(crate) fn of(&self, position: usize) -> Option<&Arc<Conversion>> {
        self.all.get(&position)
    }

    /// Returns the plan for the source at a position of the sequence, if it goes into existing tables.
    pub(crate) fn load_of(&self, position: usize) -> Option<&Arc<Load>> {
        self.loads.get(&position)
    }

    fn iter(&self) -> impl Iterator<Item = &Conversion> {
        self.all.values().map(|conversion| &**conversion)
    }

    /// Iterates over the schemas of all converted sources, each with its losses.
    fn plans(&self) -> impl Iterator<Item = (&Blueprint, &[Loss])> {
        let of_loads = self
            .loads
            .values()
            .map(|load| (&load.schema, &*load.losses));
        self.iter()
            .map(|conversion| (&conversion.schema, &*conversion.losses))
            .chain(of_loads)
    }

    /// Returns the rows of existing tables that are replaced.
    pub(super) fn deletions(&self, planned: &[PlannedSource<'_>]) -> Vec<Deletion> {
        self.loads
            .iter()
            .filter_map(|(at, load)| loads::deletion(&planned[*at], load))
            .collect()
    }

    /// Reports what the user should know before rows go into existing tables.
    pub(super) fn announce(&self, session: &Session) -> Result<(), Error> {
        self.loads
            .values()
            .try_for_each(|load| loads::announce(session, load))
    }

    /// Opens a target for each source, which converts its streams if necessary.
    pub(super) fn open_targets(
        &self,
        planned: &[PlannedSource<'_>],
        buckets: &Buckets,
    ) -> Result<Vec<Box<dyn Target>>, TargetError> {
        let mut converting = HashMap::new();
        for group in &self.groups {
            let opened = if self.loads.contains_key(&group[0]) {
                loader::open_targets(members(&self.loads, planned, group))
            } else {
                conversion::open_targets(
                    members(&self.all, planned, group),
                    &planned[group[0]].target,
                )?
            };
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

    /// Returns true for a stream that the target does not need.
    pub(super) fn ignores(&self, position: usize, kind: StreamKind, name: &str) -> bool {
        (self.of(position)).is_some_and(|conversion| conversion.ignores(kind, name))
            || self
                .load_of(position)
                .is_some_and(|load| load.ignores(kind, name))
    }

    pub(crate) fn reports(&self, planned: &[PlannedSource<'_>]) -> Vec<ConversionReport> {
        let created = self.all.iter().map(|(at, conversion)| ConversionReport {
            lost_rules: self.lost_rules(&planned[*at], conversion),
            ..ConversionReport::new(&planned[*at], conversion)
        });
        let loaded = self
            .loads
            .iter()
            .map(|(at, load)| ConversionReport::of_load(&planned[*at], load));
        created.chain(loaded).collect()
    }

    /// Returns the rules of a source that its target would not enforce, unless the user allows that.
    fn lost_rules(&self, part: &PlannedSource<'_>, conversion: &Conversion) -> Vec<LeftOut> {
        if self
            .options
            .allow_loss
            .iter()
            .any(|name| name == losses::RULES)
        {
            return Vec::new();
        }

        // A part of a database is a copy to read, which no application changes.
        let is_whole = part.source.selection.only.is_empty();
        let mut objects = conversion.written.left_out.clone();
        objects.retain(|object| match object.guard {
            Some(Guard::Uniqueness) => true,
            Some(Guard::Other) => is_whole,
            None => false,
        });
        objects
    }

    /// Fails if a known loss is not allowed, with a warning for each.
    pub(crate) fn refuse_losses(
        &self,
        session: &Session,
        planned: &[PlannedSource<'_>],
    ) -> Result<(), Error> {
        let losses = self.iter().flat_map(|conversion| &conversion.losses);
        let mut obstacles = Vec::from_iter(losses.map(|loss| Obstacle {
            loss,
            existing_type: None,
            can_be_allowed: true,
        }));
        for load in self.loads.values() {
            for (losses, can_be_allowed) in [(&load.losses, true), (&load.refusals, false)] {
                obstacles.extend(losses.iter().map(|loss| Obstacle {
                    loss,
                    existing_type: load.type_of(loss),
                    can_be_allowed,
                }));
            }
        }
        obstacles.retain(|obstacle| !obstacle.loss.allowed);
        let converted = self.all.iter();
        let rules = converted.flat_map(|(at, one)| self.lost_rules(&planned[*at], one));
        losses::refuse(session, &obstacles, &rules.collect::<Vec<_>>())?;
        for loss in self.plans().flat_map(|(_, losses)| losses) {
            session.log_entry.add_detail("allowed-loss", &loss.name());
        }
        Ok(())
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
        let may_find_more =
            !self.loads.is_empty() || self.iter().any(|conversion| !conversion.is_examined);
        let refusal = (may_be_loss && may_find_more)
            .then(|| Self::plan(session, blocks, sequence, settings, true).ok())
            .flatten()
            .filter(|examined| examined.loads.len() == self.loads.len())
            .and_then(|examined| examined.refuse_losses(session, &sequence.sources).err());
        refusal.unwrap_or_else(|| error.into())
    }

    /// Writes the SQL of the objects that are not converted, for [`Conversions::conclude`].
    pub(crate) fn write_script(&self, planned: &[PlannedSource<'_>]) -> Result<Script, Error> {
        let objects = self
            .iter()
            .flat_map(|conversion| &conversion.written.left_out);
        let objects = Vec::from_iter(objects.cloned());
        let first = self.all.keys().next().map(|at| &planned[*at]);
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
            casts::report(session, conversion)?;
            warn_of_losses(session, &conversion.losses)?;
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
        for load in self.loads.values() {
            loads::conclude(session, load)?;
            warn_of_losses(session, &load.losses)?;
        }
        path.map_or(Ok(()), |path| {
            let text = format!(
                "the SQL of the objects that are not converted is in {}",
                path.display()
            );
            session.caution("not-converted", Printable(&text))
        })
    }
}

/// Plans new tables for the sources of one database, unless it has their engine.
fn convert(
    reader: &TableReader<'_>,
    group: &[usize],
    examines: bool,
) -> Result<BTreeMap<usize, Arc<Conversion>>, Error> {
    let Some(target) = target_of(&reader.sources[group[0]]) else {
        return Ok(BTreeMap::new());
    };
    refuse_options(reader.settings)?;
    let _step = reader.session.step("reading the values");
    let options = &reader.settings.conversion;
    let examines = examines || !options.allow_loss.is_empty();
    let mut all = Vec::new();
    for &position in group {
        let mut database = reader.open(position)?;
        let is_selected = reader.selection(position);
        let mut conversion = casts::plan(&options.casts, &options.allow_loss, |rules| {
            Conversion::with_casts(&mut database, target, &is_selected, examines, rules)
        })?;
        for loss in &mut conversion.losses {
            let mut names = options.allow_loss.iter();
            loss.allowed =
                names.any(|given| is_named(given, &conversion.schema, &loss.table, &loss.column));
        }
        all.push(conversion);
    }
    if all.len() > 1 {
        conversion::join(&mut Vec::from_iter(&mut all));
    }
    Ok(group
        .iter()
        .copied()
        .zip(all.into_iter().map(Arc::new))
        .collect())
}

/// Returns the plans of a group, each with the index of its source in the manifest.
fn members<T>(
    plans: &BTreeMap<usize, Arc<T>>,
    planned: &[PlannedSource<'_>],
    group: &[usize],
) -> Vec<(u32, Arc<T>)> {
    let member = |at: &usize| {
        Some((
            planned[*at].streams.first()?.meta.source,
            plans.get(at)?.clone(),
        ))
    };
    group.iter().filter_map(member).collect()
}

/// Returns the positions of the sources that go into a database. Plain files with the same target are together.
fn groups(planned: &[PlannedSource<'_>]) -> Vec<Vec<usize>> {
    let mut groups = Vec::<Vec<usize>>::new();
    for (position, part) in planned.iter().enumerate() {
        let takes = |group: &&mut Vec<usize>| {
            let first = &planned[group[0]];
            first.target == part.target && conversion::can_share([first, part], &part.target)
        };
        match groups.iter_mut().find(takes) {
            _ if part.streams.is_empty() || !loader::can_load(part) => {}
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

fn warn_of_losses(session: &Session, losses: &[Loss]) -> Result<(), Error> {
    losses.iter().try_for_each(|loss| {
        let text = format!("{loss}; {}", loss.kind.effect());
        session.caution("allowed-loss", Printable(&text))
    })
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
