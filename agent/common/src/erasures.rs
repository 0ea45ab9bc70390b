//! Applies erasures again when a snapshot is read, so that no erased person comes back.

use std::{fs::File, io::Read, path::Path};

use cid::Cid;
use connectors::{AllEngines, PLANNER, is_tree, may_have_erasures};
use delivery::{lost_erasures::is_incomplete, subscription::lacking_erasures};
use persons::{ErasureList, Restored, lost_erasures};
use protocol::manifest::{Engine, Stream};
use snapshot::{
    blocks::Blocks,
    clock,
    home::Home,
    import::{self, PlannedSource, Selection},
    open::OpenSnapshot,
    source::Source,
    target::TargetError,
};

use crate::{
    Error, ErrorCode, Session, car_erasures,
    input::{KeyOptions, Located, SnapshotInput},
    portal_zip,
    settings::{InvalidOption, conflict, text},
    sources::sources_of,
    text::Printable,
};

#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct ErasureOptions {
    /// Leave out the persons in this list of erasures, in addition to those of the home (see `souverain subject erasures`); can be repeated
    #[arg(long = "erasures", value_name = "CID|FILE")]
    #[serde(deserialize_with = "text::list", rename = "erasures")]
    pub lists: Vec<SnapshotInput>,
    /// Also restore the rows of persons who were erased after the snapshot was made
    #[arg(long, conflicts_with = "lists")]
    pub ignore_erasures: bool,
}

/// The erasures that a restore applies.
#[derive(Debug)]
pub struct Erasures {
    /// `None` if neither the home nor the options have a list.
    list: Option<ErasureList>,
    is_ignored: bool,
    /// False if the command has no `--ignore-erasures`.
    is_optional: bool,
    keys: KeyOptions,
}

/// Proof that the erasures were applied to a snapshot. No restore writes without it.
#[derive(Clone, Copy, Debug)]
pub struct Erased(());

impl ErasureOptions {
    pub(crate) fn check(&self) -> Result<(), InvalidOption> {
        conflict(
            ("ignore-erasures", self.ignore_erasures),
            ("erasures", !self.lists.is_empty()),
        )
    }

    /// Reads the list of the home, and those of `--erasures`.
    pub fn load(&self, session: &Session, keys: &KeyOptions) -> Result<Erasures, Error> {
        let mut list = match session.open_home_if_any()? {
            _ if self.ignore_erasures => {
                session.log_entry.add_detail("erasures", "ignored");
                Some(ErasureList::default())
            }
            Some(home) => ErasureList::of_home(&home)?,
            None => None,
        };
        for input in &self.lists {
            list.get_or_insert_default()
                .merge(read_list(session, input, keys)?);
        }
        Ok(Erasures {
            list,
            is_ignored: self.ignore_erasures,
            is_optional: true,
            keys: keys.clone(),
        })
    }

    /// Fails if there is an option, although the command reads no snapshot.
    pub fn refuse(&self) -> Result<(), Error> {
        match self.ignore_erasures || !self.lists.is_empty() {
            true => Err(
                Error::usage("erasures only apply to the rows of a snapshot")
                    .with_hint("leave out `--erasures` and `--ignore-erasures`"),
            ),
            false => Ok(()),
        }
    }

    /// Returns the lists that are named by a full CID, which the home may have to fetch.
    pub fn roots(&self) -> impl Iterator<Item = Cid> {
        self.lists
            .iter()
            .filter_map(|input| match input.locate(|| Ok(None)) {
                Ok(Located::Snapshot(snapshot)) => snapshot.full_cid().ok(),
                _ => None,
            })
    }
}

impl Erasures {
    /// Leaves out the note that offers `--ignore-erasures`.
    pub fn mandatory(mut self) -> Self {
        self.is_optional = false;
        self
    }

    /// Returns the streams that [`Erasures::apply`] may read, whether they are restored or not.
    pub(crate) fn needed_streams<'s>(
        &self,
        snapshot: &'s OpenSnapshot,
        planned: &[PlannedSource<'_>],
    ) -> Vec<&'s Stream> {
        let mut sources = match planned_of(planned, is_tree)[..] {
            [] => planned_of(planned, may_have_erasures),
            _ => sources_of(snapshot, |_| true),
        };
        // Of a tree, only the list of its files is read.
        sources.retain(|source| !is_tree(&snapshot.manifest.sources[*source].engine));
        sources.retain(|_| {
            self.list
                .as_ref()
                .is_some_and(|list| list.may_apply_to(snapshot))
        });
        let streams = snapshot.manifest.streams.iter();
        streams
            .filter(|stream| sources.contains(&(stream.meta.source as usize)))
            .collect()
    }

    /// Searches the planned databases for erased persons, so that no restore of `snapshot` writes their rows.
    pub fn apply(
        &self,
        session: &Session,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        planned: &[PlannedSource<'_>],
    ) -> Result<Erased, Error> {
        let sources = planned_of(planned, |_| true);
        self.apply_to(session, blocks, snapshot, &sources, "are restored too")?;
        Ok(Erased(()))
    }

    /// Does the same as [`Erasures::apply`] for a source from which a new snapshot is made.
    pub(crate) fn apply_to_origin(
        &self,
        session: &Session,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        source: usize,
    ) -> Result<(), Error> {
        let sources = [vec![source], sources_of(snapshot, is_tree)].concat();
        let effect = "are copied too, and their erasures will not apply to the new snapshot";
        self.apply_to(session, blocks, snapshot, &sources, effect)
    }

    /// Does the same as [`Erasures::apply`] for one database, whose rows the caller reads itself. `is_hosted` says that the
    /// snapshot is a delivery to a tenant of this home, which would then have the list.
    pub(crate) fn apply_to_database(
        &self,
        session: &Session,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        (source, is_hosted): (usize, bool),
    ) -> Result<(), Error> {
        if is_hosted && self.list.is_none() {
            let warn = |home| warn_of_lost_erasures(session, &home, &ErasureList::default());
            return session.open_home_if_any()?.map_or(Ok(()), warn);
        }
        self.apply_to(session, blocks, snapshot, &[source], "are restored too")
    }

    /// Does the same as [`Erasures::apply`] for a command that shows only the names of files.
    pub(crate) fn apply_to_files(
        &self,
        session: &Session,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
    ) -> Result<(), Error> {
        let trees = sources_of(snapshot, is_tree);
        self.apply_to(session, blocks, snapshot, &trees, "are named too")
    }

    /// Does the same as [`Erasures::apply`] for two compared snapshots. The list in either download applies to both.
    pub(crate) fn apply_to_both(
        mut self,
        session: &Session,
        blocks: [&dyn Blocks; 2],
        snapshots: &[OpenSnapshot; 2],
    ) -> Result<(), Error> {
        // A comparison shows no values, so a missing list needs no warning.
        let list = self.list.get_or_insert_default();
        for side in blocks {
            list.merge(beside(side)?.unwrap_or_default());
        }
        for (side, snapshot) in blocks.into_iter().zip(snapshots) {
            let sources = sources_of(snapshot, |_| true);
            self.apply_to(session, side, snapshot, &sources, "are counted too")?;
        }
        Ok(())
    }

    /// Fails if a person was erased since these erasures were loaded with `options`.
    pub(crate) fn refuse_newer(
        &self,
        session: &Session,
        options: &ErasureOptions,
    ) -> Result<(), Error> {
        match self.is_ignored || options.load(session, &self.keys)?.list == self.list {
            true => Ok(()),
            false => Err(
                Error::failed("a person was erased while the snapshot was read")
                    .with_code(ErrorCode::ChangedMeanwhile)
                    .with_hint("the database is unchanged; run the command again"),
            ),
        }
    }

    /// `effect` says what happens to erased persons without a list.
    fn apply_to(
        &self,
        session: &Session,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        sources: &[usize],
        effect: &str,
    ) -> Result<(), Error> {
        let naming = sources_of(snapshot, may_have_erasures);
        let [mut databases, mut trees] = [naming.clone(), sources_of(snapshot, is_tree)];
        databases.retain(|source| sources.contains(source));
        trees.retain(|source| sources.contains(source));
        if (databases.is_empty() && trees.is_empty()) || self.is_ignored {
            return Ok(());
        }
        let restored = Restored {
            databases: &databases,
            trees: &trees,
            naming: &naming,
        };
        let home = session.open_home_if_any()?;
        if let Some(home) = home.as_ref().filter(|_| !databases.is_empty()) {
            warn_of_lost_erasures(
                session,
                home,
                self.list.as_ref().unwrap_or(&ErasureList::default()),
            )?;
        }
        // The home that made a snapshot would have the list.
        let is_own = home
            .as_ref()
            .is_some_and(|home| home.peer_id().to_string() == snapshot.manifest.snapshot.node);
        let mut all = self.list.clone();
        if let Some(more) = beside(blocks)? {
            all.get_or_insert_default().merge(more);
        }
        if !is_own
            && let Some(more) = session.erasures_at_holders(&snapshot.manifest.snapshot.node)?
        {
            all.get_or_insert_default().merge(more);
        }
        let list = match &all {
            Some(list) if list.may_apply_to(snapshot) => list,
            None if !is_own && !databases.is_empty() && !session.is_delivery(&snapshot.root) => {
                return session.warn("no-erasures", format!(
                    "no list of erasures: persons who were erased after this snapshot {effect}; pass `--erasures CID|FILE`"
                ));
            }
            _ => return Ok(()),
        };
        let search = || -> Result<_, Error> {
            let identities = self.keys.load(home.as_ref(), &session.reporter)?;
            let observer = session.reporter.observer();
            let _step = observer.step("searching for erased persons", &Default::default());
            Ok(list.apply(
                &AllEngines,
                blocks,
                snapshot,
                restored,
                &identities,
                &session.progress,
            )?)
        };
        let warnings = search().map_err(|error| {
            error.with_more_hints("`--ignore-erasures` restores without searching for erased persons, and brings them back")
        })?;
        if let files @ 1.. = snapshot.erased_files() {
            session.note(format!(
                "erasures leave out {files} {} of this snapshot",
                if files == 1 { "file" } else { "files" }
            ));
        }
        let streams = snapshot.manifest.streams.iter();
        let rows: u64 = streams.map(|stream| snapshot.erased_rows(stream)).sum();
        session.log_entry.add_detail("erased", &rows.to_string());
        // The owner of the home did not make these erasures, and may not know of them.
        if rows > 0 && !is_own && self.is_optional {
            session.note(format!(
                "erasures leave out or overwrite {rows} {} of this snapshot; `--ignore-erasures` restores it unchanged",
                if rows == 1 { "row" } else { "rows" }
            ));
        }
        if self.is_optional {
            for warning in &warnings.uncertain {
                session.caution("erasure-uncertain", Printable(warning))?;
            }
        }
        warnings
            .incomplete
            .iter()
            .try_for_each(|warning| session.warn("erasure-incomplete", Printable(warning)))
    }
}

/// Warns if a list lacks erasures that answered requests of the home.
pub fn warn_of_lost_erasures(
    session: &Session,
    home: &Home,
    list: &ErasureList,
) -> Result<(), Error> {
    if is_incomplete(home.path()).unwrap_or(false) {
        return session.warn("erasures-lost", "a restore of the server has lost erasures of this tenant, so erased persons can return; see `souverain status` on the server");
    }
    if let Ok(Some(tenant)) = lacking_erasures(home.path()) {
        return session.warn("erasures-lost", format!("the newest erasures of {} have not arrived, so erased persons can return; `souverain sync` fetches them", Printable(&tenant)));
    }
    let problem = match lost_erasures(home, list) {
        Ok(None) => return Ok(()),
        Ok(Some(problem)) => problem,
        Err(error) => {
            return session.warn(
                "erasures-unreadable",
                format!(
                    "cannot check that the list of erasures is complete: {}",
                    Error::from(error)
                ),
            );
        }
    };
    session.warn(
        "erasures-lost",
        format!("{}; {}", problem.what, problem.hint),
    )
}

/// Returns the time of the last erasure from each source of an export, in milliseconds.
pub fn last_erasures(
    session: &Session,
    home: Option<&Home>,
    sources: &[Box<dyn Source + '_>],
) -> Result<Vec<Option<i64>>, Error> {
    match home.map(ErasureList::of_home).transpose() {
        Ok(list) => {
            let list = list.flatten().unwrap_or_default();
            Ok(sources
                .iter()
                .map(|source| list.last_erasure(&source.identity()))
                .collect())
        }
        // A damaged list must not stop the exports. Assume that somebody was just erased.
        Err(error) => {
            session.warn(
                "erasures-unreadable",
                format!(
                    "cannot read the erasures, so less data is reused: {}",
                    Error::from(error)
                ),
            )?;
            Ok(vec![Some(clock::now().as_millisecond()); sources.len()])
        }
    }
}

/// Returns the indexes of the planned sources of some engines.
fn planned_of(planned: &[PlannedSource<'_>], is_wanted: fn(&Engine) -> bool) -> Vec<usize> {
    let parts = planned.iter().filter(|part| is_wanted(&part.source.engine));
    let first_streams = parts.filter_map(|part| part.streams.first());
    first_streams
        .map(|stream| stream.meta.source as usize)
        .collect()
}

/// Returns the erasures in the download or CAR file that the blocks are in.
fn beside(blocks: &dyn Blocks) -> Result<Option<ErasureList>, Error> {
    blocks.file().map_or(Ok(None), enclosed_in)
}

fn enclosed_in(path: &Path) -> Result<Option<ErasureList>, Error> {
    portal_zip::erasures(path)?.map_or_else(|| car_erasures::read(path), |list| Ok(Some(list)))
}

/// Reads a list from a file, from a download of the portal, or from a snapshot or CAR file that contains only this file.
pub fn read_list(
    session: &Session,
    input: &SnapshotInput,
    keys: &KeyOptions,
) -> Result<ErasureList, Error> {
    let bytes = match session.locate(input)? {
        Located::File(path) => match enclosed_in(path)? {
            Some(list) => return Ok(list),
            None => read_unless_car(path)?,
        },
        Located::Snapshot(_) => None,
    };
    let bytes = match bytes {
        Some(bytes) => bytes,
        None => session.with_blocks(input, keys, "read erasures", |blocks, root| {
            read_only_file(
                session,
                blocks,
                &session.open_snapshot(blocks, &root, keys)?,
            )
        })?,
    };
    ErasureList::parse_file(&bytes).ok_or_else(not_a_list)
}

fn read_unless_car(path: &Path) -> Result<Option<Vec<u8>>, Error> {
    if path.extension().is_some_and(|extension| extension == "car") {
        return Ok(None);
    }
    let mut bytes = Vec::new();
    let read =
        File::open(path).and_then(|file| file.take(ErasureList::SIZE_MAX).read_to_end(&mut bytes));
    read.map_err(|cause| {
        Error::cannot_read(path, &cause)
            .with_hint("`souverain subject erasures FILE` writes the list")
    })?;
    Ok(Some(bytes))
}

fn read_only_file(
    session: &Session,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
) -> Result<Vec<u8>, Error> {
    let planned = PLANNER.select(snapshot, &Selection::default())?;
    let tree = match &planned[..] {
        [part] if part.placement().is_tree => part.streams.first(),
        _ => None,
    };
    let tree = *tree
        .filter(|tree| tree.meta.bytes <= ErasureList::SIZE_MAX)
        .ok_or_else(not_a_list)?;
    let mut bytes = Vec::new();
    let mut append = |part: &[u8]| -> Result<(), TargetError> {
        bytes.extend_from_slice(part);
        Ok(())
    };
    import::read(
        blocks,
        snapshot,
        tree.into(),
        &session.progress.uncounted(),
        |content| connectors::tree::read_file(&tree.meta, content, &mut append),
    )?;
    Ok(bytes)
}

fn not_a_list() -> Error {
    Error::unverified("the list of erasures is damaged, or is no such list").with_code(ErrorCode::Damaged)
        .with_hint("`souverain subject erasures FILE` writes the list; a snapshot of it must contain nothing else")
}
