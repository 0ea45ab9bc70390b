//! The part of a live copy that one plan fills, and the deliveries that go there.

use std::sync::Arc;

use cid::Cid;
use common::{
    Error, ErrorCode, Session,
    erasures::ErasureOptions,
    text::{Printable, shell_quoted},
};
use connectors::{PLANNER, live::Stamp};
use delivery::{
    TenantLog,
    live_copy::{LiveCopy, Position, Version, erasures_digest},
    periods::time,
    rules::Delivery,
    subscription::Subscription,
};
use snapshot::{
    catalog,
    home::Home,
    import::Selection,
    seeking::{SeekableSnapshot, Seeker},
};
use store::InUse;

use super::{Outcome, Report};
use crate::further_keys::FurtherKeys;

/// The deliveries of a subscription at one time.
pub(super) struct Deliveries<'a> {
    pub(super) session: &'a Session,
    pub(super) home: &'a Home,
    pub(super) subscription: &'a Subscription,
    pub(super) history: TenantLog,
    /// Digest from before any list is applied, so that an erasure in between leaves the copies behind.
    pub(super) erasures: String,
}

/// A decrypted delivery, whose blocks no prune deletes.
pub(super) struct Opened {
    pub(super) seekable: Arc<SeekableSnapshot>,
    _in_use: Option<InUse>,
}

#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) deliveries: &'a Deliveries<'a>,
    pub(super) copy: &'a LiveCopy,
    pub(super) plan: &'a str,
}

impl<'a> Deliveries<'a> {
    pub(super) fn read(
        session: &'a Session,
        home: &'a Home,
        subscription: &'a Subscription,
    ) -> Result<Self, Error> {
        Ok(Self {
            session,
            home,
            subscription,
            history: subscription.history(home.path())?,
            erasures: erasures_digest(home)?,
        })
    }

    pub(super) fn wanted(&self, plan: &str, position: &Position) -> Option<&Delivery> {
        let seq = position.wanted(self.subscription, plan)?;
        self.history.delivery(seq)
    }

    /// Returns true if the operator still promises deliveries of a plan.
    pub(super) fn is_promised(&self, plan: &str) -> bool {
        let last = self.history.promises.iter().rfind(|one| one.plan == plan);
        last.is_some_and(|one| one.promise.is_some())
    }

    pub(super) fn find(&self, root: &str) -> Option<&Delivery> {
        let root: Cid = root.parse().ok()?;
        self.history.deliveries.iter().rfind(|one| one.root == root)
    }

    pub(super) fn version(&self, delivery: &Delivery) -> Version {
        Version {
            seq: delivery.seq,
            root: delivery.root.to_string(),
            erasures: self.erasures.clone(),
        }
    }

    /// Returns the stamp of a delivery. Its data is as old as the start of its export.
    pub(super) fn stamp(&self, delivery: &Delivery, opened: &Opened) -> Stamp {
        let created = opened
            .seekable
            .snapshot
            .manifest
            .snapshot
            .created
            .parse::<jiff::Timestamp>();
        let created_ms = created
            .ok()
            .and_then(|created| u64::try_from(created.as_millisecond()).ok());
        let as_of_ms = created_ms.unwrap_or(u64::MAX).min(delivery.time_ms);
        Stamp {
            delivery: delivery.root.to_string(),
            as_of: time(as_of_ms - as_of_ms % 1000),
            erasures: self.erasures.clone(),
        }
    }

    /// Opens a delivery, and leaves out the erased persons.
    pub(super) fn open(&self, delivery: &Delivery) -> Result<Opened, Error> {
        let opened = self.open_unerased(delivery)?;
        let SeekableSnapshot {
            blocks, snapshot, ..
        } = &*opened.seekable;
        let sources = PLANNER.select(snapshot, &Selection::default())?;
        let applied = FurtherKeys::of(self.subscription).with(|keys| {
            let erasures = ErasureOptions::default()
                .load(self.session, keys)?
                .mandatory();
            erasures.apply(self.session, &**blocks, snapshot, &sources)
        });
        applied.map_err(|error| {
            error.with_hint("the erasures cannot be applied; `souverain verify --all` finds damage, and `souverain subscribe --identity FILE --into TARGET` adds a key")
        })?;
        Ok(opened)
    }

    pub(super) fn open_unerased(&self, delivery: &Delivery) -> Result<Opened, Error> {
        let root = &delivery.root;
        let store = self.session.open_store_to_read("update a live copy")?;
        let in_use = store.hold(root);
        if catalog::snapshot(&store, root)?.is_none() {
            return Err(Error::failed(format!("this home no longer has the delivery {root}"))
                .with_code(ErrorCode::NoSuchSnapshot)
                .with_hint("`souverain sync` goes on with the next delivery that lacks no data, or that you accept"));
        }
        let snapshot = FurtherKeys::of(self.subscription)
            .with(|keys| self.session.open_snapshot(&store, root, keys));
        let snapshot = snapshot.map_err(|error| {
            if error.is_unverified() || (error.code() != ErrorCode::WrongKey && error.hint().is_some()) {
                return error;
            }
            error.with_hint("a live copy needs a key of the tenant; `souverain subscribe --identity FILE --into TARGET` adds one")
        })?;
        let seekable = SeekableSnapshot {
            seeker: Seeker::start(self.session.progress.uncounted()),
            blocks: Arc::new(store),
            snapshot,
        };
        Ok(Opened {
            seekable: Arc::new(seekable),
            _in_use: in_use,
        })
    }
}

impl<'a> Target<'a> {
    /// Returns the name under which the target has the tables and files of the plan.
    pub(super) fn plan_in_target(self) -> &'a str {
        self.copy.former_plan.as_deref().unwrap_or(self.plan)
    }

    pub(super) fn is_folder(self) -> bool {
        self.copy.format.is_some()
    }

    /// Fails in a home that was copied from another system, where the path would lead to a place that nobody chose.
    pub(super) fn refuse_path_of_other_system(self) -> Result<(), Error> {
        let name = self.copy.target.as_str();
        let path = match name.split_once(':') {
            Some((_, path)) if !self.is_folder() => path,
            _ => name,
        };
        if connectors::is_remote(name.as_ref()) || !system::names::is_of_other_system(path) {
            return Ok(());
        }
        let format = self.copy.format.as_ref();
        let format = format.map_or(String::new(), |format| format!(" --format {format}"));
        Err(
            Error::failed("its path is one of another operating system").with_hint(format!(
                "run `souverain subscribe --not-into {} --into NEW_TARGET{format}`",
                Printable(&shell_quoted(name))
            )),
        )
    }

    /// Returns the command that changes the settings of the copy, for hints.
    pub(super) fn command(self) -> String {
        format!(
            "souverain subscribe --name {} --into {}",
            self.deliveries.subscription.fingerprint,
            Printable(&shell_quoted(&self.copy.target))
        )
    }

    /// Returns a report without differences.
    pub(super) fn report(self, delivery: &Delivery, outcome: Outcome) -> Report {
        let mut report = Report::default();
        report
            .tenant
            .clone_from(&self.deliveries.subscription.tenant);
        report.target.clone_from(&self.copy.target);
        report.plan = self.plan.to_owned();
        report.cid = delivery.root.to_string();
        report.outcome = outcome;
        report
    }
}
