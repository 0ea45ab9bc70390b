//! Frees the disk space of data that no snapshot needs.

use std::collections::BTreeSet;

use cid::Cid;
use network::sharing;
use protocol::log::entry::Action;
use serde::{Deserialize, Deserializer, Serialize, de};
use snapshot::{
    forget,
    home::Home,
    prune::{self, PruneError, PruneOptions, Pruned, damaged::snapshot_with},
};
use store::{COPY_SPACE_MIN, Store};

use crate::{
    Error, ErrorCode, Session, copy, erased_keys,
    input::Percentage,
    repair::{Repaired, repair_snapshots},
    text::Size,
};

#[derive(Clone, Debug, clap::Args, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Options {
    /// Let at most this share of the files be unused; a smaller one frees more, and copies more data
    #[arg(long, value_name = "PERCENT", default_value = "5%", value_parser = Percentage::parse_or_zero)]
    #[serde(deserialize_with = "read_share")]
    pub max_unused: Percentage,
    /// Also delete what interrupted exports and pulls left in the last 7 days; running commands keep their data
    #[arg(long)]
    pub leftovers: bool,
    /// Print how much would be freed, and change nothing
    #[arg(long)]
    pub dry_run: bool,
}

fn read_share<'de, D: Deserializer<'de>>(from: D) -> Result<Percentage, D::Error> {
    Percentage::parse_or_zero(&String::deserialize(from)?).map_err(de::Error::custom)
}

impl Default for Options {
    fn default() -> Self {
        Self {
            max_unused: Percentage { fraction: 0.05 },
            leftovers: false,
            dry_run: false,
        }
    }
}

impl From<&Options> for PruneOptions {
    fn from(options: &Options) -> Self {
        Self {
            max_unused: options.max_unused.fraction,
            removes_leftovers: options.leftovers,
        }
    }
}

/// Number of damaged blocks whose snapshots are named. Finding each takes as long as the prune itself.
const DAMAGED_NAMED_MAX: usize = 3;

#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    /// Keys that a killed `forget` had left are destroyed.
    Keys(erased_keys::Event<'a>),
    /// Damage was in the way.
    Repaired(&'a Repaired),
    Freed(Freed),
    WouldFree(Freed),
}

/// Sizes in bytes, and the number of deleted blocks.
#[derive(Clone, Copy, Debug, Serialize)]
#[non_exhaustive]
pub struct Freed {
    pub bytes: u64,
    pub blocks: u64,
    /// Data that stays while running commands use it.
    pub in_use: u64,
    /// Data of interrupted exports and pulls that stays for some days.
    pub leftovers: u64,
    /// Unused data that stays in the files.
    pub unused: u64,
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

/// Prunes the home, and releases the copies of forgotten snapshots whose minimum time is over.
///
/// Other commands can run meanwhile, so a dry run only estimates what a later run frees.
pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<(), Error> {
    session.logged(|| {
        let home = session.open_home()?;
        if !options.dry_run {
            free(session, &home, options, on_event)?;
            return copy::release_due(session, &home, false);
        }
        copy::release_due(session, &home, true)?;
        let store = Store::open_read(home.path(), "prune")?;
        dry_run(session, &store, options, &BTreeSet::new(), on_event)
    })
}

/// Prunes a home, and reports the number of freed bytes.
pub(crate) fn free(
    session: &Session,
    home: &Home,
    options: &Options,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    session.log_entry.begin(home, Action::PRUNE)?;
    let mut store = session.open_store_to_write("prune")?;
    let erased = forget::finish_erasing(&store)?;
    if !erased.is_empty() {
        drop(store);
        erased_keys::record(session, home, &erased, &mut |event| {
            on_event(Event::Keys(event))
        })?;
        session.log_entry.begin(home, Action::PRUNE)?;
        store = session.open_store_to_write("prune")?;
    }
    let pruned = prune_and_repair(session, home, store, options, on_event)?;
    session
        .log_entry
        .add_detail("bytes", &pruned.freed.to_string());
    session.log_entry.record_success()?;
    on_event(Event::Freed(freed(&pruned)))?;
    explain_rest(session, &pruned, options);
    if !pruned.damaged.is_empty() {
        let store = Store::open_read(home.path(), "prune")?;
        warn_of_damage(session, &store, &pruned, &BTreeSet::new())?;
    }
    require_space(&pruned)
}

fn require_space(pruned: &Pruned) -> Result<(), Error> {
    if pruned.lacks_space == 0 {
        return Ok(());
    }
    Err(Error::failed(format!(
        "the disk is too full to free {} more",
        Size(pruned.lacks_space)
    ))
    .with_code(ErrorCode::DiskFull)
    .with_hint(format!(
        "run `souverain prune` again when {} are free on the disk of the home",
        Size(COPY_SPACE_MIN)
    )))
}

/// Frees the blocks of failed exports. Adds no entry to the log, because the disk can be full.
pub fn free_leftovers(session: &Session) -> Result<(), Error> {
    let options = &Options {
        leftovers: true,
        ..Options::default()
    };
    let store = session.open_store_to_write("prune")?;
    prune::prune(&store, options.into(), &other_roots, &session.progress)?;
    Ok(())
}

/// Deletes the blocks of forgotten roots, and asks no holder.
pub fn free_forgotten(session: &Session) -> Result<(), Error> {
    let store = session.open_store_to_write("prune")?;
    prune::prune(
        &store,
        (&Options::default()).into(),
        &other_roots,
        &session.progress,
    )?;
    Ok(())
}

/// Returns a snapshot whose damaged directory makes each prune fail.
pub fn obstacle(session: &Session) -> Option<Cid> {
    let store = session.open_store_to_read("prune").ok()?;
    let options = (&Options::default()).into();
    let none = &BTreeSet::new();
    match prune::dry_run(&store, options, &other_roots, none, &session.progress) {
        Err(PruneError::Incomplete { root, .. }) => Some(root),
        _ => None,
    }
}

/// Prunes a store. If damage is in the way, repairs it from holders, and prunes again.
fn prune_and_repair(
    session: &Session,
    home: &Home,
    mut store: Store,
    options: &Options,
    on_event: OnEvent<'_>,
) -> Result<Pruned, Error> {
    let (mut tried, mut freed, mut blocks) = (BTreeSet::new(), 0, 0);
    loop {
        let bar = session.step("pruning");
        let result = prune::prune(&store, options.into(), &other_roots, &session.progress);
        drop(bar);
        let mut roots = Vec::new();
        match &result {
            Ok(pruned) => {
                (freed, blocks) = (freed + pruned.freed, blocks + pruned.blocks);
                for damaged in pruned.damaged.iter().take(DAMAGED_NAMED_MAX) {
                    roots.extend(snapshot_with(&store, damaged, &BTreeSet::new())?);
                }
            }
            Err(PruneError::Incomplete { root, .. }) => roots.push(*root),
            Err(_) => {}
        }
        drop(store);
        roots.retain(|root| tried.insert(*root));
        let mut on_repair = |repaired: &Repaired| on_event(Event::Repaired(repaired));
        if roots.is_empty() || !repair_snapshots(session, home, &roots, &mut on_repair)? {
            return Ok(Pruned {
                freed,
                blocks,
                ..result?
            });
        }
        session.progress.reset();
        store = session.open_store_to_write("prune")?;
    }
}

/// Reports what a prune would free after forgetting some snapshots.
pub(crate) fn dry_run(
    session: &Session,
    store: &Store,
    options: &Options,
    forgetting: &BTreeSet<Cid>,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    // Forgotten snapshots are no longer shared.
    let other_roots = |store: &Store| {
        let mut roots = shared(store)?;
        roots.retain(|root| !forgetting.contains(root));
        roots.extend(tlog::published(store)?);
        Ok(roots)
    };
    let bar = session.step("checking");
    let pruned = prune::dry_run(
        store,
        options.into(),
        &other_roots,
        forgetting,
        &session.progress,
    )?;
    drop(bar);
    on_event(Event::WouldFree(freed(&pruned)))?;
    explain_rest(session, &pruned, options);
    warn_of_damage(session, store, &pruned, forgetting)?;
    require_space(&pruned)
}

/// Explains why some data stays.
fn explain_rest(session: &Session, pruned: &Pruned, options: &Options) {
    if pruned.in_use > 0 {
        session.note(format!(
            "{} of other data stay while running commands use them; run `souverain prune` again later",
            Size(pruned.in_use)
        ));
    }
    if pruned.leftovers > 0 {
        session.note(format!(
            "{} of interrupted exports and pulls stay for 7 days, so that these can continue; `souverain prune --leftovers` frees them",
            Size(pruned.leftovers)
        ));
    }
    if pruned.tolerated > 0 {
        session.note(format!(
            "{} stay unused, because up to {} of the files may be; this can include forgotten data, which can still be \
             decrypted; `souverain prune --max-unused 0%` deletes it, but copies more data",
            Size(pruned.tolerated),
            options.max_unused
        ));
    }
}

fn warn_of_damage(
    session: &Session,
    store: &Store,
    pruned: &Pruned,
    forgetting: &BTreeSet<Cid>,
) -> Result<(), Error> {
    for damaged in pruned.damaged.iter().take(DAMAGED_NAMED_MAX) {
        let unused = Size(damaged.unused);
        session.warn("unused-beside-damage", match snapshot_with(store, damaged, forgetting)? {
            Some(root) => format!(
                "{unused} stay unused beside a damaged block of the snapshot {root}; `souverain verify {root}` shows the damage"
            ),
            None => format!("{unused} stay unused beside a damaged block that a shared log or folder needs"),
        })?;
    }
    let others = pruned.damaged.iter().skip(DAMAGED_NAMED_MAX);
    match others.map(|damaged| damaged.unused).sum() {
        0 => Ok(()),
        unused => session.warn(
            "unused-beside-damage",
            format!("{} stay unused beside other damaged blocks", Size(unused)),
        ),
    }
}

fn freed(pruned: &Pruned) -> Freed {
    Freed {
        bytes: pruned.freed,
        blocks: pruned.blocks,
        in_use: pruned.in_use,
        leftovers: pruned.leftovers,
        unused: pruned.unused,
    }
}

/// Returns the roots of published logs, and of everything else that is shared.
pub fn other_roots(store: &Store) -> Result<Vec<Cid>, PruneError> {
    let mut roots = shared(store)?;
    roots.extend(tlog::published(store)?);
    Ok(roots)
}

fn shared(store: &Store) -> Result<Vec<Cid>, PruneError> {
    let shares = sharing::shares(store).map_err(|error| PruneError::Roots(Box::new(error)))?;
    Ok(shares.into_iter().map(|(root, _)| root).collect())
}
