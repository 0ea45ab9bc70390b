//! Finds the snapshot, decides on the trust in it, and reads the tenant from it without the erased persons.

use std::path::Path;

use cid::Cid;
use connectors::{database::StoredDatabase, files::source::StoredTree, may_have_erasures};
use delivery::homes;
use owners::{
    PrivacyError,
    subset::Request,
    tenant::put_back::{BlankedTables, Mode, Wanted},
};
use protocol::{
    log::entry::{Action, EntryFields, Outcome},
    manifest::StreamKind,
    paths::PathKind,
};
use snapshot::{blocks::Blocks, home::Home, open::OpenSnapshot};
use store::Store;
use tables::database::Database;

use super::PutBackOptions;
use crate::{
    Error, Session,
    erasures::Erasures,
    input::Located,
    restore::{
        Options, Settings,
        file::{self, Opening},
    },
    session::HeldBlocks,
    text::Printable,
};

/// Origin of a snapshot.
pub(super) struct Provenance {
    /// Start of its export, in milliseconds since 1970.
    pub(super) time_ms: u64,
    /// Home of the tenant, for a delivery.
    hosted: Option<Home>,
}

impl Provenance {
    /// Returns false for a delivery to another tenant than that of `home`.
    pub(super) fn can_be_of(&self, home: &Path) -> bool {
        (self.hosted.as_ref()).is_none_or(|own| own.path().file_name() == home.file_name())
    }
}

/// Opens the blocks of the input of any restore, or of a snapshot in the home of a hosted tenant.
pub(super) fn hold(session: &Session, options: &Options) -> Result<(HeldBlocks, Opening), Error> {
    if options.file.is_none()
        && options.holders.from.is_empty()
        && !options.accept_edits
        && let Located::Snapshot(snapshot) = session.locate(&options.input)?
        && let Ok(root) = snapshot.full_cid()
        && !session.open_store_to_read("import")?.contains(&root)?
        && let Some(home) = home_of_delivery(session, &root, &options.tenant)?
    {
        let store = Store::open_read(home.path(), "import")?;
        if store.contains(&root)? {
            let opening = Opening::WithKeys(options.settings.keys.clone());
            return Ok((HeldBlocks::new(store, root), opening));
        }
    }
    file::hold(session, options)
}

/// Reads the rows of the tenant, and calls `f` with them, their database, and its origin.
pub(super) fn read<T>(
    session: &Session,
    (input, opening): (&HeldBlocks, Opening),
    (options, settings): (&PutBackOptions, &Settings),
    (request, erasures): (Request, &Erasures),
    f: impl FnOnce(&Wanted, &mut dyn Database, &Provenance) -> T,
) -> Result<T, Error> {
    let blocks = &*input.blocks;
    let snapshot = opening.open(session, blocks, &input.root)?;
    let is_own = session.is_own(&input.root, &snapshot)?;
    let hosted = if is_own {
        None
    } else {
        home_of_delivery(session, &input.root, options)?
    };
    let is_hosted = hosted.is_some();
    if !(is_own || is_hosted || settings.trust.trust_snapshot) {
        return Err(Error::failed(
            "no log of this home or of its tenants says that it exported the snapshot",
        )
        .with_hint(
            "the database is unchanged; its author decides on all rows of the tenant, such as roles and balances: if you \
             trust the author, pass `--trust-snapshot`",
        ));
    }
    let index = database(&snapshot, &settings.sources)?;
    let (mut wanted, mut stored) = select(
        session,
        blocks,
        &snapshot,
        (index, is_hosted),
        (request, options.mode()),
        erasures,
    )?;
    for stream in &snapshot.manifest.streams {
        if options.new_ids && stream.meta.kind == StreamKind::Tree {
            StoredTree::new(blocks, &snapshot, stream, &session.progress).list(|path, found| {
                if found.entry.kind != PathKind::Directory {
                    wanted
                        .files
                        .insert(String::from_utf8_lossy(path).into_owned());
                }
            })?;
        }
    }
    if snapshot
        .manifest
        .sources
        .iter()
        .any(|other| !may_have_erasures(&other.engine))
    {
        session.note(
            "the files in the snapshot are not restored; `souverain import --path` restores some",
        );
    }
    let time_ms = start_ms(&snapshot).ok_or_else(|| {
        Error::failed("the snapshot has no valid time of creation")
            .with_hint("the database is unchanged; choose another snapshot")
    })?;
    Ok(f(&wanted, &mut stored, &Provenance { time_ms, hosted }))
}

/// Applies the erasures to the database at `index`, and selects the rows of the tenant in it.
pub(crate) fn select<'a>(
    session: &Session,
    blocks: &'a dyn Blocks,
    snapshot: &'a OpenSnapshot,
    (index, is_hosted): (usize, bool),
    (request, mode): (Request, Mode),
    erasures: &Erasures,
) -> Result<(Wanted, StoredDatabase<'a>), Error> {
    let streams = snapshot.manifest.streams.iter().map(|stream| &stream.meta);
    let size: u64 = streams
        .filter(|meta| meta.source as usize == index)
        .map(|meta| meta.bytes)
        .sum();
    let read_blanked = || -> Result<BlankedTables, Error> {
        let mut stored = StoredDatabase::open(blocks, snapshot, index, &session.progress)?;
        let tables =
            BlankedTables::read(Box::new(&mut stored), size, &request.map, &session.progress)?;
        Ok(tables)
    };
    let before = read_blanked()?;
    erasures.apply_to_database(session, blocks, snapshot, (index, is_hosted))?;
    let has_erased = snapshot
        .manifest
        .streams
        .iter()
        .any(|stream| snapshot.erased_rows(stream) > 0);
    let after = has_erased.then(read_blanked).transpose()?;
    let mut stored = StoredDatabase::open(blocks, snapshot, index, &session.progress)?;
    let _step = session.step("reading the tenant");
    let request = (request, mode);
    let mut wanted =
        Wanted::read(Box::new(&mut stored), size, request, &session.progress).map_err(explain)?;
    if let Some(after) = after {
        wanted.compare_erased(&before, &after)?;
    }
    Ok((wanted, stored))
}

/// Returns the start of an export. The id of its session has the milliseconds, if it began in the same second.
fn start_ms(snapshot: &OpenSnapshot) -> Option<u64> {
    let meta = &snapshot.manifest.snapshot;
    let created = meta.created.parse::<jiff::Timestamp>().ok()?;
    let created = u64::try_from(created.as_millisecond()).ok()?;
    let digits = String::from_iter(meta.session.split('-').take(2));
    let exact = u64::from_str_radix(&digits, 16).ok();
    Some(
        exact
            .filter(|exact| exact / 1000 == created / 1000)
            .unwrap_or(created),
    )
}

/// Replaces the hints that name options of `export`.
fn explain(error: PrivacyError) -> Error {
    let hint = match error {
        PrivacyError::ForeignRows {
            can_unlink: true, ..
        } => "`--unlink-foreign-rows` sets these references to NULL",
        PrivacyError::ForeignRows { .. } => {
            "some of these references cannot become NULL: exclude their table in the map, or declare with `owned = false` \
             that they are not the tenant's: docs/map.md"
        }
        _ => return error.into(),
    };
    Error::from(error).with_hint(format!("the database is unchanged; {hint}"))
}

/// Returns the index of the only database among the sources with these names, or among all.
pub(crate) fn database(snapshot: &OpenSnapshot, names: &[String]) -> Result<usize, Error> {
    let sources = &snapshot.manifest.sources;
    let databases =
        Vec::from_iter((0..sources.len()).filter(|&at| may_have_erasures(&sources[at].engine)));
    let mut chosen =
        (databases.iter()).filter(|&&at| names.is_empty() || names.contains(&sources[at].name));
    match (chosen.next(), chosen.next()) {
        (Some(&index), None) => Ok(index),
        _ if databases.is_empty() => Err(Error::usage("the snapshot has no database")
            .with_hint("`souverain list` lists the snapshots in this home")),
        _ => {
            let names = Vec::from_iter(databases.iter().map(|&at| &*sources[at].name)).join(", ");
            Err(
                Error::usage("cannot tell which database of the snapshot has the tenant")
                    .with_hint(format!(
                        "choose one with `--source NAME`: {}",
                        Printable(&names)
                    )),
            )
        }
    }
}

/// Returns the home of the hosted tenant whose log has the snapshot as a delivery. Its other exports do not count, because
/// the tenant can choose their sources.
fn home_of_delivery(
    session: &Session,
    root: &Cid,
    options: &PutBackOptions,
) -> Result<Option<Home>, Error> {
    let Some(directory) = homes::directory(&session.home()?, options.tenants.as_deref())? else {
        return Ok(None);
    };
    let is_it = |entry: &EntryFields| {
        (entry.outcome == Outcome::Ok && entry.subject.first() == Some(root)).then_some(())
    };
    // The damaged home of another tenant must not stop the search.
    let has_delivered = |home: &Home| {
        tlog::pick_newest(home, &Action::DELIVER, is_it).is_ok_and(|found| found.is_some())
            && tlog::has_exported(home, root).unwrap_or(false)
    };
    let all = homes::list(&directory)?.into_iter();
    Ok((all.filter_map(|hosted| Home::open(&hosted.path).ok())).find(has_delivered))
}
