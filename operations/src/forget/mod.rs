//! `souverain forget`: removes snapshots from the home, by name or by retention rules.

mod choice;
mod copies;
mod doubts;
mod erase;
pub(super) mod keys;
mod pins;
mod report;
mod rules;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::{self, IsTerminal},
};

use cid::Cid;
use network::sharing::{self, Share};
use operations::{
    Error,
    input::{CID_START, KeyOptions, SnapshotRef},
    text::SourceLabels,
};
use protocol::log::entry::{Action, SUBJECTS_MAX};
use snapshot::{
    catalog::{self, circumstances},
    forget::{self, KeyEffects},
    home::Home,
};
use store::Store;

use self::{
    pins::Pins,
    report::{Copies, Decision, Report},
};
use super::{
    copy,
    prune::{self, Settings},
    share,
};
use crate::{commands::options::KuboOptions, context::Context, output::stderr_is_terminal};

pub(super) use self::{report::snapshots, rules::RuleArgs};

/// Remove snapshots from this home, by name or by rules
///
/// With rules, each group of snapshots that have the same sources is treated separately, and one line for each snapshot
/// says whether it is kept, and why. Snapshots that are damaged, lack data or have a wrong date do not count towards the
/// rules, and after a suspicious gap between exports, the rules keep everything. The newest snapshot of a source and
/// the newest good one always stay, except with --all. Peers lose access to forgotten snapshots. The keys of forgotten
/// erasable snapshots are destroyed, unless others need them; --erase destroys them in any case. With --prune, or when
/// `souverain prune` runs next, their disk space is freed.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain forget --keep-daily 7 --keep-weekly 4 --keep-monthly 12 --prune --dry-run\n  \
    souverain forget CID\n  \
    souverain forget CID --erase --dry-run")]
pub(crate) struct Args {
    /// Snapshot to forget: its CID, at least the first 15 characters, or a tag that no other snapshot has
    #[arg(value_name = "CID", conflicts_with = "RuleArgs", value_parser = parse_snapshot)]
    snapshots: Vec<SnapshotRef>,
    #[command(flatten)]
    rules: RuleArgs,
    /// Apply the rules only to snapshots with this label, and keep all others
    #[arg(long, value_name = "TAG", requires = "RuleArgs")]
    tag: Option<String>,
    /// Confirm that the clock is right, and apply the rules despite a gap between exports
    #[arg(long, requires = "RuleArgs")]
    accept_gap: bool,
    /// Also forget the newest snapshot of a source
    #[arg(long)]
    all: bool,
    /// Make all copies of these erasable snapshots unreadable; snapshots with the same keys are written again, and get new CIDs
    #[arg(long)]
    erase: bool,
    #[command(flatten)]
    keys: KeyOptions,
    /// Also unpin forgotten snapshots, at all pinning services of this home and in the Kubo of --backend
    #[arg(long)]
    unpin: bool,
    #[command(flatten)]
    backend: KuboOptions,
    /// Then free the disk space, like `souverain prune`
    #[arg(long)]
    prune: bool,
    /// With --prune, also delete what interrupted exports and pulls left in the last 7 days
    #[arg(long, requires = "prune")]
    leftovers: bool,
    /// Print what would be forgotten, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask before forgetting; required without a terminal
    #[arg(long)]
    yes: bool,
}

impl Args {
    /// Returns true if there is a rule for the snapshots to keep.
    pub(super) fn has_rules(&self) -> bool {
        !self.rules.rules(None).is_empty()
    }

    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        self.run_in_plan(context, None)
    }

    /// Runs the command, as a stage of the plan with this name if there is one.
    pub(super) fn run_in_plan(self, context: &Context, plan: Option<&str>) -> Result<(), Error> {
        if self.snapshots.is_empty() && !self.has_rules() {
            return Err(Error::usage("no CID and no rule was passed")
                .with_hint("name snapshots to forget, or pass a rule for those to keep, such as `--keep-last 3`"));
        }
        let home = context.open_home()?;
        // Until the end, no other command can forget newer snapshots, so that one of these becomes the newest.
        let _lock = match self.dry_run {
            true => None,
            false => Some(lock(context, &home)?),
        };
        if !self.dry_run {
            finish_erasing(context, &home)?;
        }
        let store = Store::open_read(home.path(), "forget")?;
        let labels = SourceLabels::read(&store)?;
        let decisions = self.decide(context, &store, &labels, plan)?;
        let roots = forgotten(&decisions);
        let shares: BTreeMap<Cid, Share> = sharing::shares(&store)?.into_iter().collect();
        let pins = Pins::find(context, &home, &self.backend, self.unpin, &roots)?;
        let mut report = Report::default();
        for decision in &decisions {
            let copies = Copies {
                is_shared: shares.contains_key(&decision.root),
                is_pinned: pins.contain(&decision.root),
                unpin_from: match self.unpin {
                    true => pins.places(&decision.root),
                    false => Vec::new(),
                },
            };
            report.add(decision, copies, &labels);
        }
        if !self.erase {
            copy::report_forgotten(context, &home, &roots)?;
        }
        if self.erase {
            drop(store);
            self.erase(context, &home, &report, &roots)?;
        } else if self.dry_run {
            self.print_plan(context, &store, &report, &roots)?;
        } else {
            let effects = forget::key_effects(&store, &roots)?;
            drop(store);
            self.confirm_and_forget(context, &home, &pins, report, &roots, &effects)?;
            self.record_accepted_gap(context)?;
        }
        copy::release_due(context, &home, self.dry_run)?;
        match self.prune && !self.dry_run {
            true => prune::run(context, &home, Settings::after_forget(self.leftovers)),
            false => Ok(()),
        }
    }

    /// Keeps later commands from doubting the dates that the user has accepted.
    fn record_accepted_gap(&self, context: &Context) -> Result<(), Error> {
        if self.accept_gap {
            let rules = self.rules.rules(self.tag.as_ref());
            let store = context.open_store_to_write("forget")?;
            circumstances::accept_times(&store, |snapshot| rules.covers(snapshot))?;
            store.commit()?;
        }
        Ok(())
    }

    fn print_plan(
        &self,
        context: &Context,
        store: &Store,
        report: &Report,
        roots: &BTreeSet<Cid>,
    ) -> Result<(), Error> {
        let effects = forget::key_effects(store, roots)?;
        report.print(context)?;
        context.note(report.totals("keeps", "forgets"));
        keys::warn_of_destruction(context, &effects)?;
        keys::report_kept_keys(context, &effects, self.snapshots.is_empty())?;
        self.print_freed(context, store, roots)?;
        context.note("nothing was changed");
        Ok(())
    }

    fn confirm_and_forget(
        &self,
        context: &Context,
        home: &Home,
        pins: &Pins,
        mut report: Report,
        roots: &BTreeSet<Cid>,
        effects: &KeyEffects,
    ) -> Result<(), Error> {
        let mut is_shown = false;
        if !roots.is_empty() {
            keys::report_kept_keys(context, effects, self.snapshots.is_empty())?;
            is_shown = self.confirm(context, &report, roots.len(), effects)?;
        }
        if let Err(error) = self.forget(context, home, pins, roots) {
            // Some of them may be forgotten already. If the home is unreadable, the first error matters more.
            if let Ok(forgotten) = forgotten_since_prune(home) {
                report.retain(&forgotten);
                report.print(context)?;
            }
            return Err(error);
        }
        if !is_shown {
            report.print(context)?;
        }
        context.note(report.totals("kept", "forgot"));
        if !roots.is_empty() && !self.prune {
            let note = "their data still takes disk space, and can be decrypted; `souverain prune` deletes it";
            context.note(note);
        }
        Ok(())
    }

    /// Prints how much space would be freed, by `--prune` or by a later `souverain prune`.
    fn print_freed(
        &self,
        context: &Context,
        store: &Store,
        roots: &BTreeSet<Cid>,
    ) -> Result<(), Error> {
        if context.ui.is_quiet() {
            return Ok(());
        }
        let settings = Settings::after_forget(self.leftovers);
        match prune::dry_run(context, store, settings, roots) {
            // Without `--prune`, the same command would succeed.
            Err(error) if !self.prune && error.is_failure() => {
                context.stop_if_interrupted()?;
                context.ui.warn(format!(
                    "cannot find out how much space `souverain prune` would free: {error}"
                ))
            }
            result => result,
        }
    }

    /// Asks before forgetting, unless `--yes` was passed. Returns true if the report is already on the terminal.
    fn confirm(
        &self,
        context: &Context,
        report: &Report,
        count: usize,
        effects: &KeyEffects,
    ) -> Result<bool, Error> {
        if self.yes {
            return Ok(false);
        }
        let what = snapshots(count);
        let keys = keys::destroyed_keys(effects);
        if !(io::stdin().is_terminal() && stderr_is_terminal()) {
            let keys = keys.map(|keys| {
                format!(" and destroy {keys}, so that no copy could be decrypted any more")
            });
            let message = format!("this would forget {what}{}", keys.unwrap_or_default());
            return Err(Error::failed(message)
                .with_hint("add `--yes` to forget without a question, or `--dry-run` to list the snapshots; nothing was forgotten"));
        }
        let keys = keys.map(|keys| {
            format!(" It also destroys {keys}: no copy can be decrypted any more, wherever it is.")
        });
        let question = format!("This forgets {what}.{} Continue?", keys.unwrap_or_default());
        report.show_plan(context)?;
        match context
            .reporter
            .prompt()
            .confirm(&question, "forget", Some("cancel"))
        {
            Some(true) => Ok(io::stdout().is_terminal() && !context.ui.is_json()),
            _ => Err(Error::failed("cancelled; nothing was forgotten")),
        }
    }

    fn forget(
        &self,
        context: &Context,
        home: &Home,
        pins: &Pins,
        roots: &BTreeSet<Cid>,
    ) -> Result<(), Error> {
        let mut was_shared = false;
        // A log entry names a limited number of snapshots.
        let roots: Vec<Cid> = roots.iter().copied().collect();
        for roots in roots.chunks(SUBJECTS_MAX) {
            context.stop_if_interrupted()?;
            let still_pinned = if self.unpin {
                pins.remove(context, home, roots)?
            } else {
                roots
                    .iter()
                    .copied()
                    .filter(|root| pins.contain(root))
                    .collect()
            };
            context.log_entry.begin(home, Action::FORGET)?;
            roots
                .iter()
                .for_each(|root| context.log_entry.add_subject(root));
            let store = Store::open_within(home.path(), "forget", &context.wait_limit())?;
            copy::mark_forgotten(home, &store, roots)?;
            let turn = store.keep_turn()?;
            for root in roots {
                if !sharing::share(&store, root)?.is_empty() {
                    sharing::set_share(&store, root, &Share::default())?;
                    was_shared = true;
                }
            }
            let erased = forget::forget(&store, &roots.iter().copied().collect())?;
            drop(turn);
            drop(store);
            context.log_entry.record_success()?;
            keys::report_erased(context, home, &erased)?;
            for root in still_pinned {
                context.ui.warn(format!(
                    "{root} is still pinned elsewhere: `souverain pin remove {root} …` unpins it"
                ))?;
            }
        }
        if was_shared {
            share::refresh_agent(context)?;
        }
        Ok(())
    }
}

/// Destroys and reports the keys that a killed `forget` has left.
fn finish_erasing(context: &Context, home: &Home) -> Result<(), Error> {
    let store = Store::open_read(home.path(), "forget")?;
    if !forget::has_keys_to_destroy(&store)? {
        return Ok(());
    }
    drop(store);
    context.log_entry.begin(home, Action::ERASE)?;
    let store = context.open_store_to_write("forget")?;
    let erased = forget::finish_erasing(&store)?;
    drop(store);
    keys::report_erased(context, home, &erased)
}

/// Minimum length of an abbreviated CID. All CIDs of snapshots begin with `bafybei`, so a short one could match a wrong
/// snapshot after a typing error.
const PREFIX_LEN_MIN: usize = 15;

fn parse_snapshot(text: &str) -> Result<SnapshotRef, String> {
    match text.parse() {
        Ok(SnapshotRef::Name(name))
            if name.starts_with(CID_START) && name.len() < PREFIX_LEN_MIN =>
        {
            Err(format!(
                "`forget` needs at least the first {PREFIX_LEN_MIN} characters of a CID"
            ))
        }
        // The same command would forget another snapshot each time.
        Ok(SnapshotRef::Latest { .. }) => {
            Err("`forget` needs a CID or a tag, because `latest` changes its meaning".to_owned())
        }
        parsed => parsed.map_err(|error| error.to_string()),
    }
}

/// Keeps other `forget` commands from running until the returned file is closed. Waits for a running one.
fn lock(context: &Context, home: &Home) -> Result<File, Error> {
    context.lock(
        &home.path().join("forget.lock"),
        "another `souverain forget`",
    )
}

fn forgotten_since_prune(home: &Home) -> Result<BTreeSet<Cid>, Error> {
    let store = Store::open_read(home.path(), "forget")?;
    let forgotten = catalog::forgotten(&store)?.into_iter();
    Ok(forgotten.map(|(root, _)| root).collect())
}

fn forgotten(decisions: &[Decision]) -> BTreeSet<Cid> {
    let forgotten = decisions
        .iter()
        .filter(|decision| decision.reasons.is_empty());
    forgotten.map(|decision| decision.root).collect()
}
