//! Removes snapshots from the home, by name or by retention rules, and destroys their keys if they are erasable.
//!
//! [`prepare`] decides, and [`Planned::apply`] does what was decided. [`run`] does both, without a question in between.

mod choice;
mod copies;
mod decision;
mod doubts;
mod erase;
mod holdings;
mod keys;
mod options;
mod pins;
mod rules;
pub mod subscribed;
mod unlogged;

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use delivery::forgetting;
pub use delivery::rules::{Keep, default_rules as describe_default_rules};
use network::sharing::{self, Share};
use protocol::log::entry::{Action, SUBJECTS_MAX};
use snapshot::{
    catalog::{self, circumstances},
    forget::{self, KeyEffects},
    home::Home,
};
use store::Store;
use store::file_lock::FileLock;

pub use self::{
    copies::OutsideCopy, decision::Decision, options::Options, pins::Unpinned, rules::RuleOptions,
};
use self::{erase::Erasure, pins::Pins};
pub use self::{options::Scope, unlogged::settle};
use crate::{Error, Session, copy, erased_keys, prune, share, text::snapshots};

#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    /// The fate of each snapshot that was named, or that the rules cover.
    Decisions(&'a [Decision]),
    /// These snapshots were forgotten before an error.
    PartlyForgotten(&'a [Decision]),
    /// The erasure makes this copy unreadable.
    OutsideCopy(&'a OutsideCopy),
    Unpinned(&'a Unpinned),
    /// A snapshot has got new keys, and so a new CID.
    Rewritten {
        old: &'a Cid,
        new: &'a Cid,
    },
    WouldRewrite(&'a Cid),
    Keys(erased_keys::Event<'a>),
    Prune(prune::Event<'a>),
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

/// Decisions that are ready to be applied. Except in a dry run, other `forget` commands wait while this value exists.
pub struct Planned<'a> {
    session: &'a Session,
    options: &'a Options,
    home: Home,
    decisions: Vec<Decision>,
    /// Snapshots to forget.
    roots: BTreeSet<Cid>,
    pins: Pins,
    work: Work,
    /// Until the end, no other command can forget newer snapshots, so that one of these becomes the newest.
    _lock: Option<FileLock>,
}

enum Work {
    Nothing,
    /// The store from which the decisions were read.
    DryRun(Box<Store>),
    Forget(KeyEffects),
    Erase(Box<Erasure>),
}

/// Effect of [`Planned::apply`] that cannot be undone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Loss {
    Snapshots {
        count: usize,
        /// Keys that are destroyed too, such as `the keys of 2 erasable snapshots`.
        keys: Option<String>,
    },
    /// Description of an erasure, to follow the word "this".
    Erasure(String),
}

/// Forgets snapshots without a question.
pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<(), Error> {
    prepare(session, options, on_event)?.apply(on_event)
}

/// Decides which snapshots stay, and forgets none. Except in a dry run, first destroys the keys that a killed `forget` has left.
pub fn prepare<'a>(
    session: &'a Session,
    options: &'a Options,
    on_event: OnEvent<'_>,
) -> Result<Planned<'a>, Error> {
    session.refill(|_| {})?;
    session.logged(|| Planned::new(session, options, on_event))
}

impl<'a> Planned<'a> {
    pub fn decisions(&self) -> &[Decision] {
        &self.decisions
    }

    /// Returns the effect to ask the user about, or `None` if no snapshot and no key is lost.
    pub fn loss(&self) -> Option<Loss> {
        match &self.work {
            Work::Forget(effects) if !self.roots.is_empty() => Some(Loss::Snapshots {
                count: self.roots.len(),
                keys: keys::destroyed_keys(effects),
            }),
            Work::Erase(erasure) if !self.options.dry_run => Some(Loss::Erasure(erasure.effect())),
            _ => None,
        }
    }

    /// Does what was decided. In a dry run, only reports it.
    pub fn apply(self, on_event: OnEvent<'_>) -> Result<(), Error> {
        let (session, options, home) = (self.session, self.options, &self.home);
        session.logged(|| {
            match &self.work {
                Work::Nothing => {}
                Work::DryRun(store) => self.report_dry_run(store, on_event)?,
                Work::Forget(_) => {
                    self.forget_and_report(on_event)?;
                    self.record_accepted_gap()?;
                }
                Work::Erase(erasure) => self.erase(erasure, on_event)?,
            }
            copy::release_due(session, home, options.dry_run)?;
            let is_idle = options.scope.thins && options.rules.is_empty() && self.roots.is_empty();
            match options.prune && !options.dry_run && !is_idle {
                true => prune::free(session, home, &options.of_prune(), &mut |event| {
                    on_event(Event::Prune(event))
                }),
                false => Ok(()),
            }
        })
    }

    fn new(
        session: &'a Session,
        options: &'a Options,
        on_event: OnEvent<'_>,
    ) -> Result<Self, Error> {
        options.check()?;
        let home = session.open_home()?;
        let _lock = match options.dry_run {
            true => None,
            false => Some(lock(session, &home)?),
        };
        if !options.dry_run {
            unlogged::settle_locked(session, &home)?;
        }
        let mut store = Store::open_read(home.path(), "forget")?;
        if !options.dry_run && forget::has_keys_to_destroy(&store)? {
            drop(store);
            finish_erasing(session, &home, on_event)?;
            store = Store::open_read(home.path(), "forget")?;
        }
        let mut decisions = options.decide(session, &store)?;
        let forgotten = decisions.iter().filter(|decision| !decision.keep);
        let roots = forgotten.map(|decision| decision.cid).collect();
        let shares: BTreeMap<Cid, Share> = sharing::shares(&store)?.into_iter().collect();
        let pins = Pins::find(session, &home, &options.backend, options.unpin, &roots)?;
        for decision in &mut decisions {
            decision.shared = shares.contains_key(&decision.cid);
            decision.pinned = pins.contain(&decision.cid);
            if options.unpin {
                decision.unpin_from = pins.places(&decision.cid);
            }
        }
        let mut planned = Self {
            session,
            options,
            home,
            decisions,
            roots,
            pins,
            work: Work::Nothing,
            _lock,
        };
        planned.work = planned.plan_work(store, on_event)?;
        Ok(planned)
    }

    fn plan_work(&self, store: Store, on_event: OnEvent<'_>) -> Result<Work, Error> {
        let Self {
            session,
            options,
            home,
            roots,
            ..
        } = self;
        if options.erase {
            drop(store);
            let erasure = self.plan_erasure(on_event)?.map(Box::new);
            return Ok(erasure.map_or(Work::Nothing, Work::Erase));
        }
        copy::report_forgotten(session, home, roots)?;
        if options.dry_run {
            return Ok(Work::DryRun(Box::new(store)));
        }
        let effects = forget::key_effects(&store, roots)?;
        drop(store);
        if !roots.is_empty() {
            keys::report_kept_keys(session, &effects, options.snapshots.is_empty())?;
        }
        Ok(Work::Forget(effects))
    }

    /// Keeps later commands from doubting the dates that the user has accepted.
    fn record_accepted_gap(&self) -> Result<(), Error> {
        if self.options.accept_gap {
            let rules = self.options.rules.rules(self.options.tag.as_ref());
            let store = self.session.open_store_to_write("forget")?;
            circumstances::accept_times(&store, |snapshot| rules.covers(snapshot))?;
            store.commit()?;
        }
        Ok(())
    }

    fn report_dry_run(&self, store: &Store, on_event: OnEvent<'_>) -> Result<(), Error> {
        let Self {
            session,
            options,
            roots,
            ..
        } = self;
        let effects = forget::key_effects(store, roots)?;
        on_event(Event::Decisions(&self.decisions))?;
        session.note(self.totals("keeps", "forgets"));
        keys::warn_of_destruction(session, &effects)?;
        keys::report_kept_keys(session, &effects, options.snapshots.is_empty())?;
        if !options.skips_estimate {
            self.report_freed(store, on_event)?;
        }
        session.note("nothing was changed");
        Ok(())
    }

    /// Reports how much space would be freed, by `--prune` or by a later `souverain prune`.
    fn report_freed(&self, store: &Store, on_event: OnEvent<'_>) -> Result<(), Error> {
        let Self {
            session,
            options,
            roots,
            ..
        } = self;
        let mut on_prune = |event: prune::Event<'_>| on_event(Event::Prune(event));
        match prune::dry_run(session, store, &options.of_prune(), roots, &mut on_prune) {
            // Without `--prune`, the same command would succeed.
            Err(error) if !options.prune && error.is_failure() => {
                session.stop_if_interrupted()?;
                session.warn(
                    "freed-space-unknown",
                    format!("cannot find out how much space `souverain prune` would free: {error}"),
                )
            }
            result => result,
        }
    }

    fn forget_and_report(&self, on_event: OnEvent<'_>) -> Result<(), Error> {
        if let Err(error) = self.forget(on_event) {
            // Some of them may be forgotten already. If the home is unreadable, the first error matters more.
            if let Ok(forgotten) = forgotten_since_prune(&self.home) {
                let mut decisions = self.decisions.clone();
                decisions.retain(|decision| forgotten.contains(&decision.cid));
                on_event(Event::PartlyForgotten(&decisions))?;
            }
            return Err(error);
        }
        on_event(Event::Decisions(&self.decisions))?;
        self.session.note(self.totals("kept", "forgot"));
        if !self.roots.is_empty() && !self.options.prune {
            let note = "their data still takes disk space, and can be decrypted; `souverain prune` deletes it";
            self.session.note(note);
        }
        Ok(())
    }

    /// Returns the numbers of kept and forgotten snapshots, such as `keeps 2 snapshots, forgets 1`.
    fn totals(&self, keeps: &str, forgets: &str) -> String {
        let kept = self.decisions.iter().filter(|one| one.keep).count();
        let forgotten = self.decisions.len() - kept;
        match kept {
            0 => format!("{forgets} {}", snapshots(forgotten)),
            _ => format!("{keeps} {}, {forgets} {forgotten}", snapshots(kept)),
        }
    }

    fn forget(&self, on_event: OnEvent<'_>) -> Result<(), Error> {
        let Self {
            session,
            home,
            roots,
            pins,
            ..
        } = self;
        let mut was_shared = false;
        let is_risky = unlogged::is_risky(self.options, home);
        // A log entry names a limited number of snapshots.
        let roots: Vec<Cid> = roots.iter().copied().collect();
        for roots in roots.chunks(SUBJECTS_MAX) {
            session.stop_if_interrupted()?;
            let still_pinned = if self.options.unpin {
                pins.remove(session, home, roots, on_event)?
            } else {
                roots
                    .iter()
                    .copied()
                    .filter(|root| pins.contain(root))
                    .collect()
            };
            session.log_entry.begin(home, Action::FORGET)?;
            roots
                .iter()
                .for_each(|root| session.log_entry.add_subject(root));
            let store = Store::open_within(home.path(), "forget", &session.wait_limit())?;
            copy::mark_forgotten(home, &store, roots)?;
            let turn = store.keep_turn()?;
            for root in roots {
                if !sharing::share(&store, root)?.is_empty() {
                    sharing::set_share(&store, root, &Share::default())?;
                    was_shared = true;
                }
            }
            if is_risky {
                forgetting::begin(home.path(), roots)?;
            }
            // Whoever names a snapshot wants its data gone, and not only its space.
            if !self.options.snapshots.is_empty() {
                snapshot::prune::require_complete(&store)?;
            }
            let erased = forget::forget(&store, &roots.iter().copied().collect())?;
            drop(turn);
            drop(store);
            session.log_entry.record_success()?;
            if is_risky {
                forgetting::end(home.path())?;
            }
            record_erased(session, home, &erased, on_event)?;
            for root in still_pinned {
                session.warn("still-pinned", format!(
                    "{root} is still pinned elsewhere: `souverain pin remove {root} …` unpins it"
                ))?;
            }
        }
        if was_shared {
            share::refresh_agent(session)?;
        }
        Ok(())
    }
}

/// Destroys and reports the keys that a killed `forget` has left.
fn finish_erasing(session: &Session, home: &Home, on_event: OnEvent<'_>) -> Result<(), Error> {
    session.log_entry.begin(home, Action::ERASE)?;
    let store = session.open_store_to_write("forget")?;
    let erased = forget::finish_erasing(&store)?;
    drop(store);
    record_erased(session, home, &erased, on_event)
}

fn record_erased(
    session: &Session,
    home: &Home,
    erased: &[Cid],
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    erased_keys::record(session, home, erased, &mut |event| {
        on_event(Event::Keys(event))
    })
}

/// Keeps other `forget` commands from running until the returned file is closed. Waits for a running one.
fn lock(session: &Session, home: &Home) -> Result<FileLock, Error> {
    session.take_lock(
        &home.path().join("forget.lock"),
        "another `souverain forget`",
    )
}

fn forgotten_since_prune(home: &Home) -> Result<BTreeSet<Cid>, Error> {
    let store = Store::open_read(home.path(), "forget")?;
    let forgotten = catalog::forgotten(&store)?.into_iter();
    Ok(forgotten.map(|(root, _)| root).collect())
}
