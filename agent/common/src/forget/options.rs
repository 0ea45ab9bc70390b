//! The options of `forget`, and their checks.

use std::collections::BTreeSet;

use delivery::rules::{Delivery, Pin};
use snapshot::catalog::SourceId;

use super::RuleOptions;
use crate::{
    input::{CID_START, KeyOptions, SnapshotRef},
    pin::KuboOptions,
    prune,
    settings::{InvalidOption, requires, text},
};

/// Minimum length of an abbreviated CID. All CIDs of snapshots begin with `bafybei`, so a short one could match a wrong
/// snapshot after a typing error.
const PREFIX_LEN_MIN: usize = 15;

#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Options {
    /// Snapshot to forget: its CID, at least the first 15 characters, or a tag that no other snapshot has
    #[arg(value_name = "CID", conflicts_with = "RuleOptions", value_parser = parse_snapshot)]
    #[serde(deserialize_with = "text::list")]
    pub snapshots: Vec<SnapshotRef>,
    #[command(flatten)]
    pub rules: RuleOptions,
    /// Apply the rules only to snapshots with this label, and keep all others
    #[arg(long, value_name = "TAG", requires = "RuleOptions")]
    pub tag: Option<String>,
    /// Confirm that the clock is right, and apply the rules despite a gap between exports
    #[arg(long, requires = "RuleOptions")]
    pub accept_gap: bool,
    /// Also forget the newest snapshot of a source, and the newest delivery of a plan
    #[arg(long)]
    pub all: bool,
    /// Make all copies of these erasable snapshots unreadable; snapshots with the same keys are written again, and get new CIDs
    #[arg(long)]
    pub erase: bool,
    #[command(flatten)]
    pub keys: KeyOptions,
    /// Also unpin forgotten snapshots, at all pinning services of this home and in the Kubo of --backend
    #[arg(long)]
    pub unpin: bool,
    #[command(flatten)]
    pub backend: KuboOptions,
    /// Then free the disk space, like `souverain prune`
    #[arg(long)]
    pub prune: bool,
    /// With --prune, also delete what interrupted exports and pulls left in the last 7 days
    #[arg(long, requires = "prune")]
    pub leftovers: bool,
    /// Print what would be forgotten, and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Name of the running plan, for the commands that warnings propose.
    #[arg(skip)]
    #[serde(skip)]
    pub plan: Option<String>,
    /// Keeps a dry run from finding out how much space would be freed, which takes as long as a prune.
    #[arg(skip)]
    #[serde(skip)]
    pub skips_estimate: bool,
    #[arg(skip)]
    #[serde(skip)]
    pub scope: Scope,
}

/// Facts about the deliveries of a plan or a subscription.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    /// Limits the rules to these series of a subscription.
    pub series: Option<Vec<String>>,
    /// Deliveries in the log, if the caller has read it.
    pub deliveries: Option<Vec<Delivery>>,
    pub pins: Vec<Pin>,
    /// Sources that have ended, so that no snapshot stays for their sake.
    pub retired: BTreeSet<SourceId>,
    /// See [`Policy`](delivery::rules::Policy) for these two.
    pub thins: bool,
    pub has_orphans: bool,
}

impl Options {
    /// Refuses options that choose no snapshots, or that may choose other ones than were meant.
    pub fn check(&self) -> Result<(), InvalidOption> {
        let has_rules = !self.rules.is_empty() || self.scope.thins;
        if self.snapshots.is_empty() && !has_rules {
            return Err(InvalidOption::new("", "no CID and no rule was passed")
                .with_hint("name snapshots to forget, or pass a rule for those to keep, such as `--keep-last 3`"));
        }
        if !self.snapshots.is_empty() && (has_rules || self.tag.is_some() || self.accept_gap) {
            return Err(InvalidOption::new(
                "",
                "cannot forget both named snapshots and by rules",
            ));
        }
        self.rules.check()?;
        requires(("leftovers", self.leftovers), ("prune", self.prune))?;
        self.snapshots
            .iter()
            .try_for_each(check_snapshot)
            .map_err(|message| InvalidOption::new("snapshots", message))
    }

    pub(super) fn of_prune(&self) -> prune::Options {
        let mut options = prune::Options {
            leftovers: self.leftovers,
            ..prune::Options::default()
        };
        if !self.snapshots.is_empty() {
            options.max_unused.fraction = 0.0;
        }
        options
    }
}

fn parse_snapshot(text: &str) -> Result<SnapshotRef, String> {
    let snapshot = text
        .parse::<SnapshotRef>()
        .map_err(|error| error.to_string())?;
    check_snapshot(&snapshot).map(|()| snapshot)
}

fn check_snapshot(snapshot: &SnapshotRef) -> Result<(), String> {
    match snapshot {
        SnapshotRef::Name(name) if name.starts_with(CID_START) && name.len() < PREFIX_LEN_MIN => {
            Err(format!(
                "`forget` needs at least the first {PREFIX_LEN_MIN} characters of a CID"
            ))
        }
        // The same command would forget another snapshot each time.
        SnapshotRef::Latest { .. } => {
            Err("`forget` needs a CID or a tag, because `latest` changes its meaning".to_owned())
        }
        _ => Ok(()),
    }
}
