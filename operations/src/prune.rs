//! `souverain prune`: frees the disk space of data that no snapshot needs.

use std::collections::BTreeSet;

use cid::Cid;
use network::sharing;
use operations::{Error, input::Percentage, text::Size};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{
    forget,
    home::Home,
    prune::{self, PruneError, PruneOptions, Pruned, damaged::snapshot_with},
};
use store::{COPY_SPACE_MIN, Store};

use super::{forget::keys, verify::repair::repair_snapshots};
use crate::context::Context;

/// Free the disk space of forgotten snapshots
///
/// Also deletes what interrupted exports and pulls left, once it is 7 days old, or at once with --leftovers. Published logs stay. Other commands and the
/// agent can run meanwhile. Damage that it finds is repaired from holders. After an interruption, run the same command again.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    souverain forget CID && souverain prune")]
pub(crate) struct Args {
    /// Let at most this share of the files be unused; a smaller one frees more, and copies more data
    #[arg(long, value_name = "PERCENT", default_value = "5%", value_parser = Percentage::parse_or_zero)]
    max_unused: Percentage,
    /// Also delete what interrupted exports and pulls left in the last 7 days; running commands keep their data
    #[arg(long)]
    leftovers: bool,
    /// Print how much would be freed, and change nothing
    #[arg(long)]
    dry_run: bool,
}

/// Settings of a prune.
#[derive(Clone, Copy)]
pub(super) struct Settings {
    pub(super) max_unused: Percentage,
    pub(super) leftovers: bool,
    /// Prints no size if `--quiet` was passed.
    pub(super) can_be_silent: bool,
}

impl Settings {
    /// Returns the settings of `souverain forget`, with the default of `--max-unused`.
    pub(super) fn after_forget(leftovers: bool) -> Self {
        Self {
            max_unused: Percentage { fraction: 0.05 },
            leftovers,
            can_be_silent: true,
        }
    }

    fn options(self) -> PruneOptions {
        PruneOptions {
            max_unused: self.max_unused.fraction,
            removes_leftovers: self.leftovers,
        }
    }
}

/// Number of damaged blocks whose snapshots are named. Finding each takes as long as the prune itself.
const DAMAGED_NAMED_MAX: usize = 3;

#[derive(Serialize)]
struct Freed {
    bytes: u64,
    blocks: u64,
    in_use: u64,
    leftovers: u64,
    unused: u64,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let settings = Settings {
            max_unused: self.max_unused,
            leftovers: self.leftovers,
            can_be_silent: false,
        };
        if !self.dry_run {
            run(context, &home, settings)?;
            return super::copy::release_due(context, &home, false);
        }
        super::copy::release_due(context, &home, true)?;
        let store = Store::open_read(home.path(), "prune")?;
        dry_run(context, &store, settings, &BTreeSet::new())
    }
}

/// Prunes a home, and prints the number of freed bytes.
pub(super) fn run(context: &Context, home: &Home, settings: Settings) -> Result<(), Error> {
    context.log_entry.begin(home, Action::PRUNE)?;
    let mut store = context.open_store_to_write("prune")?;
    let erased = forget::finish_erasing(&store)?;
    if !erased.is_empty() {
        drop(store);
        keys::report_erased(context, home, &erased)?;
        context.log_entry.begin(home, Action::PRUNE)?;
        store = context.open_store_to_write("prune")?;
    }
    let pruned = prune_and_repair(context, home, store, settings)?;
    context
        .log_entry
        .add_detail("bytes", &pruned.freed.to_string());
    context.log_entry.record_success()?;
    if !(settings.can_be_silent && context.ui.is_quiet()) {
        let text = format!("{} freed", Size(pruned.freed));
        context.ui.print_result("pruned", &freed(&pruned), text)?;
    }
    let store = Store::open_read(home.path(), "prune")?;
    explain_rest(context, &store, &pruned, settings, &BTreeSet::new())?;
    if pruned.lacks_space == 0 {
        return Ok(());
    }
    Err(Error::failed(format!(
        "the disk is too full to free {} more",
        Size(pruned.lacks_space)
    ))
    .with_hint(format!(
        "run `souverain prune` again when {} are free on the disk of the home",
        Size(COPY_SPACE_MIN)
    )))
}

/// Prunes a store. If damage is in the way, repairs it from holders, and prunes again.
fn prune_and_repair(
    context: &Context,
    home: &Home,
    mut store: Store,
    settings: Settings,
) -> Result<Pruned, Error> {
    let (mut tried, mut freed, mut blocks) = (BTreeSet::new(), 0, 0);
    loop {
        let bar = context.step("pruning");
        let result = prune::prune(&store, settings.options(), &other_roots, &context.progress);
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
        if roots.is_empty() || !repair_snapshots(context, home, &roots)? {
            return Ok(Pruned {
                freed,
                blocks,
                ..result?
            });
        }
        context.progress.reset();
        store = context.open_store_to_write("prune")?;
    }
}

/// Prints what a prune would free after forgetting some snapshots.
pub(super) fn dry_run(
    context: &Context,
    store: &Store,
    settings: Settings,
    forgetting: &BTreeSet<Cid>,
) -> Result<(), Error> {
    // Forgotten snapshots are no longer shared.
    let other_roots = |store: &Store| {
        let mut roots = shared(store)?;
        roots.retain(|root| !forgetting.contains(root));
        roots.extend(tlog::published(store)?);
        Ok(roots)
    };
    let bar = context.step("checking");
    let pruned = prune::dry_run(
        store,
        settings.options(),
        &other_roots,
        forgetting,
        &context.progress,
    )?;
    drop(bar);
    let text = format!("{} would be freed", Size(pruned.freed));
    context.ui.print_result("dry_run", &freed(&pruned), text)?;
    explain_rest(context, store, &pruned, settings, forgetting)?;
    if pruned.lacks_space == 0 {
        return Ok(());
    }
    context.ui.warn(format!(
        "the disk is too full to free {} more; this needs {} of free space on the disk of the home",
        Size(pruned.lacks_space),
        Size(COPY_SPACE_MIN)
    ))
}

/// Explains why some data stays.
fn explain_rest(
    context: &Context,
    store: &Store,
    pruned: &Pruned,
    settings: Settings,
    forgetting: &BTreeSet<Cid>,
) -> Result<(), Error> {
    if pruned.in_use > 0 {
        context.note(format!(
            "{} of other data stay while running commands use them; run `souverain prune` again later",
            Size(pruned.in_use)
        ));
    }
    if pruned.leftovers > 0 {
        context.note(format!(
            "{} of interrupted exports and pulls stay for 7 days, so that these can continue; `souverain prune --leftovers` frees them",
            Size(pruned.leftovers)
        ));
    }
    if pruned.tolerated > 0 {
        context.note(format!(
            "{} stay unused, because up to {} of the files may be; this can include forgotten data, which can still be \
             decrypted; `souverain prune --max-unused 0%` deletes it, but copies more data",
            Size(pruned.tolerated),
            settings.max_unused
        ));
    }
    for damaged in pruned.damaged.iter().take(DAMAGED_NAMED_MAX) {
        let unused = Size(damaged.unused);
        context.ui.warn(match snapshot_with(store, damaged, forgetting)? {
            Some(root) => format!(
                "{unused} stay unused beside a damaged block of the snapshot {root}; `souverain verify {root}` shows the damage"
            ),
            None => format!("{unused} stay unused beside a damaged block that a shared log or folder needs"),
        })?;
    }
    let others = pruned.damaged.iter().skip(DAMAGED_NAMED_MAX);
    match others.map(|damaged| damaged.unused).sum() {
        0 => Ok(()),
        unused => context.ui.warn(format!(
            "{} stay unused beside other damaged blocks",
            Size(unused)
        )),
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
pub(super) fn other_roots(store: &Store) -> Result<Vec<Cid>, PruneError> {
    let mut roots = shared(store)?;
    roots.extend(tlog::published(store)?);
    Ok(roots)
}

fn shared(store: &Store) -> Result<Vec<Cid>, PruneError> {
    let shares = sharing::shares(store).map_err(|error| PruneError::Roots(Box::new(error)))?;
    Ok(shares.into_iter().map(|(root, _)| root).collect())
}
