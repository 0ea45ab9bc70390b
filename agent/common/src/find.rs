//! Searches all snapshots for files.

use snapshot::{
    access,
    blocks::Blocks,
    catalog::{self, ListedSnapshot},
    contents::{self, ContentsError, FileVersion, PathPattern, Search},
    import::Selection,
    open::{self, OpenSnapshot},
};

use crate::{
    Error, ErrorCode, Session,
    erasures::{ErasureOptions, Erasures},
    input::{KeyOptions, path_pattern},
    place::{Place, PlaceOptions},
    text::{Printable, short_cid},
};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Name or glob; without a slash, it matches in every directory. Can begin with the name or the absolute path of the source
    #[arg(value_name = "PATTERN", value_parser = path_pattern())]
    pub pattern: PathPattern,
    #[command(flatten)]
    pub keys: KeyOptions,
    #[command(flatten)]
    pub erasures: ErasureOptions,
    #[command(flatten)]
    pub place: PlaceOptions,
}

impl Options {
    pub fn new(pattern: PathPattern) -> Self {
        Self {
            pattern,
            keys: KeyOptions::default(),
            erasures: ErasureOptions::default(),
            place: PlaceOptions::default(),
        }
    }
}

/// Versions of the matching files. `first` and `last` of a version are places in `snapshots`.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Found<'a> {
    pub versions: &'a [FileVersion],
    pub snapshots: &'a [ListedSnapshot],
}

/// Calls `on_found` once, and then warns of snapshots that cannot be read. Fails if nothing matches.
pub fn run(
    session: &Session,
    options: &Options,
    on_found: &mut dyn FnMut(Found<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    options.erasures.check()?;
    let erasures = options.erasures.load(session, &options.keys)?;
    if let Some(place) = options.place.open(session, &options.keys)? {
        return place.logged(session, "find", || {
            search_place(session, &place, &options.pattern, &erasures, on_found)
        });
    }
    let store = session.open_store_to_read("find")?;
    let identities = options
        .keys
        .load(session.open_home_if_any()?.as_ref(), &session.reporter)?;
    let snapshots = catalog::listed(&store)?;
    let (mut search, mut unreadable) = (Search::new(&options.pattern), 0);
    let (mut newest, mut damage) = (None, Damage::default());
    for (number, listed) in snapshots.iter().enumerate() {
        let _held = store.hold(&listed.root);
        let kept = access::kept_capsule(&store, &listed.root)?;
        let Ok(snapshot) = open::open(&store, &listed.root, &identities, kept) else {
            unreadable += 1;
            continue;
        };
        let trees = connectors::PLANNER.select(&snapshot, &Selection::default())?;
        let trees = contents::trees(&trees);
        let ids = listed.record.source_ids.iter();
        let locations = ids.map(|id| catalog::source_location(&store, id));
        let locations: Vec<_> = locations.collect::<Result<_, _>>()?;
        let progress = &session.progress;
        let searched = erasures
            .apply_to_files(session, &store, &snapshot)
            .and_then(
                |()| Ok(search.add(&store, &snapshot, &trees, &locations, number, progress)?),
            );
        damage.note(listed, searched)?;
        newest = Some(snapshot);
    }
    let versions = search.finish();
    on_found(Found {
        versions: &versions,
        snapshots: &snapshots,
    })?;
    if unreadable > 0 {
        session.warn(
            "unreadable-snapshots",
            format!(
                "{unreadable} of {} snapshots cannot be decrypted with these keys, or are damaged",
                snapshots.len()
            ),
        )?;
    }
    damage.into_result()?;
    match versions.is_empty() {
        true => fail_without_match(session, &store, newest.as_ref(), &options.pattern),
        false => Ok(()),
    }
}

fn search_place(
    session: &Session,
    place: &Place,
    pattern: &PathPattern,
    erasures: &Erasures,
    on_found: &mut dyn FnMut(Found<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    let snapshots = place.list(session)?;
    let (mut search, mut newest, mut blocks) = (Search::new(pattern), None, place.blocks(&[]));
    let mut damage = Damage::default();
    for (number, listed) in snapshots.iter().enumerate() {
        blocks = place.blocks(&[listed.root]);
        let snapshot = newest.insert(place.open(&listed.root)?);
        let trees = contents::trees(&connectors::PLANNER.select(snapshot, &Selection::default())?);
        let searched = erasures
            .apply_to_files(session, &blocks, snapshot)
            .and_then(|()| {
                Ok(search.add(&blocks, snapshot, &trees, &[], number, &session.progress)?)
            });
        damage.note(listed, searched)?;
    }
    let versions = search.finish();
    on_found(Found {
        versions: &versions,
        snapshots: &snapshots,
    })?;
    damage.into_result()?;
    match versions.is_empty() {
        true => fail_without_match(session, &blocks, newest.as_ref(), pattern),
        false => Ok(()),
    }
}

/// Damage that must not hide the versions in other snapshots.
#[derive(Default)]
struct Damage {
    first: Option<Error>,
    roots: Vec<String>,
}

impl Damage {
    /// Returns all errors that are not damage.
    fn note(&mut self, listed: &ListedSnapshot, searched: Result<(), Error>) -> Result<(), Error> {
        match searched {
            Err(error) if error.is_unverified() => {
                self.first.get_or_insert(error);
                self.roots.push(short_cid(&listed.root));
                Ok(())
            }
            searched => searched,
        }
    }

    fn into_result(self) -> Result<(), Error> {
        let place = format!("cannot search all of {}", self.roots.join(", "));
        self.first.map_or(Ok(()), |error| Err(error.within(place)))
    }
}

fn fail_without_match(
    session: &Session,
    blocks: &dyn Blocks,
    newest: Option<&OpenSnapshot>,
    pattern: &PathPattern,
) -> Result<(), Error> {
    let mut hint = "`souverain ls` lists the files of a snapshot".to_owned();
    if let Some(snapshot) = newest {
        let trees = contents::trees(&connectors::PLANNER.select(snapshot, &Selection::default())?);
        let missed = contents::no_match(blocks, snapshot, &trees, pattern, &session.progress);
        if let ContentsError::NoMatch {
            nearest: Some(name),
            ..
        } = missed
        {
            hint = format!(
                "the nearest name in the newest snapshot is {}; {hint}",
                Printable(&name)
            );
        }
    }
    Err(
        Error::failed(format!("no file in the snapshots matches {pattern}"))
            .with_code(ErrorCode::NoSuchFile)
            .with_hint(hint),
    )
}
