//! Verifies a snapshot, or any other file that this program wrote.

mod at_holder;
mod audit_results;
mod blocks;
mod file_kind;
#[doc(hidden)]
pub mod live_copy;
mod repair;
mod statement;
mod tenants;

use std::{cell::RefCell, collections::HashSet, path::Path};

use cid::Cid;
use snapshot::{blocks::folder::SnapshotFolder, catalog, verify::Sample};
use store::{Store, StoreError};
use tlog::{LogFolder, statement::drill::Drill};

use self::{file_kind::FileKind, tenants::Chosen};
use crate::{
    Error, ErrorCode, Session, history,
    input::{KeyOptions, Located, Percentage, SnapshotInput},
    log::{
        self,
        fork::ProvenFork,
        verify::{Requirements, Verdict},
    },
    place::PlaceOptions,
    portal_zip,
    repair::Repaired,
    settings::{InvalidOption, conflict, required, text},
    text::snapshots,
};

pub use self::{
    audit_results::{AuditResults, SignedStatement},
    blocks::{Decrypted, Problem, Verified},
    statement::{DepartureStatement, MigrationStatement},
    tenants::{TenantChoice, TenantVerified, TenantsVerified},
};
pub use audit::statement::{Claim, Statement};

#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Options {
    /// Snapshot (see `souverain list`), a CAR file, or a folder of `souverain get`; or another file
    #[arg(value_name = "CID|FILE|DIR", required_unless_present_any = ["all", "live_copies"])]
    #[serde(deserialize_with = "text::option")]
    pub input: Option<SnapshotInput>,
    /// Verify all snapshots in this home and those of its tenants, or at the holder; segments that several of them contain are read once
    #[arg(long, conflicts_with = "input")]
    pub all: bool,
    /// Find edited rows and files in the targets of `subscribe --into`; with --repair, overwrite the edits
    #[arg(long, conflicts_with_all = ["input", "all", "keyless", "sample", "identities", "passphrase_file"])]
    #[serde(skip)]
    pub live_copies: bool,
    /// Verify only the encrypted blocks, without a key
    #[arg(long)]
    pub keyless: bool,
    /// Verify only a random share of the segments, such as 5%
    #[arg(long, value_name = "PERCENT")]
    #[serde(deserialize_with = "text::option")]
    pub sample: Option<Percentage>,
    /// Fetch damaged and missing blocks from holders, and verify again; with --all, also for copies held for peers
    #[arg(long, conflicts_with = "sample")]
    pub repair: bool,
    #[command(flatten)]
    pub keys: KeyOptions,
    // Plans and the API verify only their home.
    #[command(flatten)]
    #[serde(skip)]
    pub place: PlaceOptions,
    #[arg(skip)]
    #[serde(skip)]
    pub tenants: TenantChoice,
}

const REPAIR: &str = "`souverain verify --all --repair` repairs this home from its holders, and `souverain car import` from an undamaged copy; \
     to restore everything that is undamaged, use `souverain import … --skip-damaged`";

/// One result. Each comes as soon as it is known, and before the error that it causes.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    Problem(&'a Problem<'a>),
    /// A snapshot was read. Its problems came before.
    Verified(&'a Verified),
    Repaired(&'a Repaired),
    LiveCopy(&'a live_copy::Report),
    Log(&'a Verdict),
    Fork(&'a ProvenFork),
    Migration(&'a MigrationStatement),
    /// The statement of a drill, and its signed text.
    Drill(&'a Drill, &'a str),
    Departure(&'a DepartureStatement),
    AuditResults(&'a AuditResults<'a>),
    Statement(&'a SignedStatement<'a>),
    Tenant(&'a TenantVerified),
    Tenants(&'a TenantsVerified),
}

type OnEvent<'a> = dyn FnMut(Event<'_>) -> Result<(), Error> + 'a;

/// Verifies the input, or all snapshots. Damage is an error for which [`Error::is_unverified`] is true.
pub fn run(
    session: &Session,
    options: &Options,
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    options.check()?;
    let hosted = options.find_tenants(session);
    let verifier = Verifier {
        session,
        options,
        hosted: hosted.as_ref().ok().and_then(Option::as_ref),
        on_event: RefCell::new(on_event),
    };
    if let Some(place) = options.place.open(session, &options.keys)? {
        return place.logged(session, "verify", || verifier.verify_place(&place));
    }
    let own = match options.repair {
        true => verifier.verify_and_repair(),
        false => verifier.verify(),
    };
    if let Err(error) = &own {
        verifier.report_lost_store(error);
    }
    own.and(verifier.verify_tenants()).and(hosted.map(drop))
}

/// Verifies a new snapshot in the store that has written it, which saves opening the store twice more.
///
/// Leaves out the segments of the snapshot that it builds on. Records only success. After an error, [`run`] finds the same damage, records it, and can repair it.
pub fn run_in_store(
    session: &Session,
    options: &Options,
    store: &Store,
    root: Cid,
) -> Result<(), Error> {
    let on_event: &mut OnEvent<'_> = &mut |_| Ok(());
    let verifier = Verifier {
        session,
        options,
        hosted: None,
        on_event: RefCell::new(on_event),
    };
    let mut sample = verifier.sample();
    let earlier = verified_predecessor(session, store)?
        .filter(|(_, known)| options.sample.is_some() || known.fully_verified.is_some());
    if let Some((previous, _)) = &earlier {
        sample.verified = snapshot::verify::listed_objects(store, previous);
        // The new blocks are few, and all later deliveries of the day rely on them.
        sample.share = 1.0;
    }
    verifier.verify_snapshot(store, root, &mut sample, &mut Vec::new())?;
    let is_sample = options.sample.is_some() || earlier.is_some();
    if let Some(time) = earlier.and_then(|(_, known)| known.fully_verified) {
        // Each block was read at that time or later.
        let _turn = store.keep_turn()?;
        let mut known = catalog::history::history(store, &root)?;
        known.fully_verified = Some(time);
        catalog::history::set_history(store, &root, &known)?;
    }
    let result = history::Verified {
        root,
        is_damaged: false,
        is_complete: verifier.is_complete() && !is_sample,
        is_sample,
    };
    history::record_verifications_in(session, store, &[result])
}

/// Returns the intact snapshot on which the export of this session builds, and its verifications.
fn verified_predecessor(
    session: &Session,
    store: &Store,
) -> Result<Option<(Cid, catalog::history::History)>, Error> {
    let Some(previous) = session.built_on.get() else {
        return Ok(None);
    };
    let known = catalog::history::history(store, &previous)?;
    let is_intact = known.verified.as_ref().is_some_and(|last| !last.is_damaged);
    Ok(is_intact.then_some((previous, known)))
}

impl Options {
    /// Refuses what the command line refuses: values out of their range, and options that do not fit together.
    pub fn check(&self) -> Result<(), InvalidOption> {
        required(
            "a snapshot or '--all'",
            self.input.is_some() || self.all || self.live_copies,
        )?;
        let live_copies = ("live-copies", self.live_copies);
        conflict(live_copies, ("all", self.all))?;
        conflict(live_copies, ("input", self.input.is_some()))?;
        conflict(live_copies, ("from", self.place.is_given()))?;
        if self.all && self.input.is_some() {
            return Err(InvalidOption::new(
                "all",
                "'--all' cannot be used with a snapshot",
            ));
        }
        // At a holder, a key also finds the snapshot, and gets access to it.
        let keyless = ("keyless", self.keyless && !self.place.is_given());
        conflict(keyless, ("identity", !self.keys.identities.is_empty()))?;
        conflict(
            keyless,
            ("passphrase-file", self.keys.passphrase_file.is_some()),
        )?;
        conflict(("repair", self.repair), ("from", self.place.is_given()))?;
        if self.place.holders.cache.is_some() {
            return Err(InvalidOption::new(
                "cache",
                "'--cache' would hide damage at the holder",
            ));
        }
        conflict(("repair", self.repair), ("sample", self.sample.is_some()))
    }
}

struct Verifier<'a> {
    session: &'a Session,
    options: &'a Options,
    hosted: Option<&'a Chosen>,
    on_event: RefCell<&'a mut OnEvent<'a>>,
}

impl Verifier<'_> {
    fn emit(&self, event: Event<'_>) -> Result<(), Error> {
        self.on_event.borrow_mut()(event)
    }

    fn verify(&self) -> Result<(), Error> {
        let session = self.session;
        let Some(input) = &self.options.input else {
            return self.verify_all();
        };
        match session.locate(input)? {
            Located::File(path) if path.exists() => self.verify_path(input, path),
            _ => self.verify_blocks(input),
        }
    }

    /// Tells the server of a hosted home if its store is damaged or gone. Such an error leaves no result for any snapshot.
    fn report_lost_store(&self, error: &Error) {
        let Ok(home) = self.session.home() else {
            return;
        };
        if !error.is_failure() || !tlog::hosted::is_hosted(&home) {
            return;
        }
        let is_lost = match error.code() {
            // While the server has the store open, only a read meets a truncated pack.
            ErrorCode::Damaged | ErrorCode::NoHome => true,
            _ => Store::open_read(&home, "verify").is_err_and(|error| error.is_decay()),
        };
        let is_file = self.options.input.as_ref().is_some_and(
            |input| matches!(self.session.locate(input), Ok(Located::File(path)) if path.exists()),
        );
        if is_lost && !is_file {
            delivery::roster::report_unreadable(&home);
        }
    }

    /// Checks all snapshots in the home, and continues after damaged ones.
    fn verify_all(&self) -> Result<(), Error> {
        let session = self.session;
        let mut sample = self.sample();
        let store = session.open_store_to_read("verify")?;
        let index = match store.check_index() {
            Err(loss @ StoreError::Damaged { .. }) => Err(loss),
            checked => checked.map(Ok)?,
        };
        let (mut damaged, mut verified, mut partial) = (Vec::new(), Vec::new(), 0);
        for (root, _) in catalog::snapshots(&store)? {
            let _held = store.hold(&root);
            // Another command may have just forgotten it.
            let Some(record) = catalog::snapshot(&store, &root)? else {
                continue;
            };
            let result = match record.is_partial {
                true => {
                    partial += 1;
                    self.verify_partial(&store, root, &sample, &mut damaged)
                }
                false => self.verify_snapshot(&store, root, &mut sample, &mut damaged),
            };
            let is_damaged = result.as_ref().is_err_and(Error::is_unverified);
            if !is_damaged {
                result?;
            }
            verified.push(history::Verified {
                root,
                is_damaged,
                is_complete: self.is_complete(),
                is_sample: self.options.sample.is_some(),
            });
        }
        drop(store);
        if !damaged.is_empty() {
            record_damage(session, &damaged)?;
        }
        history::record_verifications(session, &verified);
        if partial > 0 {
            let partial = snapshots(partial);
            session.warn("partial-snapshot", format!(
                "only the encrypted blocks that are in this home were verified of {partial}, because only some streams were pulled"
            ))?;
        }
        index?;
        let total = verified.len();
        let damaged = verified.iter().filter(|result| result.is_damaged);
        match damaged.count() {
            0 if total == 0 && self.hosted.is_some() => Ok(()),
            0 => {
                session.note(format!("verified {}", snapshots(total)));
                Ok(())
            }
            count => Err(
                Error::unverified(format!("{count} of {total} snapshots are damaged"))
                    .with_code(ErrorCode::Damaged)
                    .with_hint(REPAIR),
            ),
        }
    }

    fn report_log(&self, verdict: &Verdict) -> Result<(), Error> {
        self.emit(Event::Log(verdict))
    }

    /// Returns false if the options leave out checks that could find damage.
    fn is_complete(&self) -> bool {
        // A server has no key to a delivery, so no other check could end the record of damage.
        self.options.sample.is_none() && (!self.options.keyless || self.session.is_in_round())
    }

    /// Returns the selection of segments to verify.
    fn sample(&self) -> Sample {
        let session = self.session;
        Sample {
            share: self
                .options
                .sample
                .map_or(1.0, |percentage| percentage.fraction),
            seed: session.random_seed(),
            verified: HashSet::new(),
        }
    }

    /// Checks a file or folder by the rules of its kind.
    fn verify_path(&self, input: &SnapshotInput, path: &Path) -> Result<(), Error> {
        let session = self.session;
        match FileKind::of(path)? {
            FileKind::Car => {
                portal_zip::check_other_members(path)?;
                self.verify_blocks(input)
            }
            FileKind::SnapshotFolder => {
                let folder = SnapshotFolder::open(path)?;
                let root = folder.root();
                let mut sample = self.sample();
                self.verify_snapshot(&folder, root, &mut sample, &mut Vec::new())?;
                session.note(
                    "the CID is computed from the files: compare it with the CID that you expect",
                );
                Ok(())
            }
            FileKind::Log => self.report_log(&log::verify::verify_path(
                session,
                path,
                &Requirements::default(),
            )?),
            FileKind::Fork => self.emit(Event::Fork(&log::fork::verify(session, path, &[])?)),
            FileKind::Statement => statement::verify_migration(self, path),
            FileKind::AuditResults => audit_results::verify_results(self, path),
            FileKind::Envelope => audit_results::verify_envelope(self, path),
            FileKind::Drill => statement::verify_drill(self, path),
            FileKind::Departure => statement::verify_departure(self, path),
            FileKind::Unverifiable(kind) => Err(kind.error(path)),
        }
    }

    /// Checks a snapshot or log in the home or in a CAR file.
    fn verify_blocks(&self, input: &SnapshotInput) -> Result<(), Error> {
        let session = self.session;
        let (mut damaged, mut snapshot) = (Vec::new(), None);
        let verified = session.with_blocks(input, &self.options.keys, "verify", |blocks, root| {
            match LogFolder::find(blocks, root)? {
                Some(folder) => self.report_log(&log::verify::verify_folder(
                    session,
                    folder,
                    &Requirements::default(),
                )?),
                None => {
                    snapshot = blocks.store().map(|_| root);
                    let mut sample = self.sample();
                    self.verify_snapshot(blocks, root, &mut sample, &mut damaged)
                }
            }
        });
        if let Some(root) = snapshot {
            if !damaged.is_empty() {
                record_damage(session, &damaged)?;
            }
            let is_damaged = verified.as_ref().is_err_and(Error::is_unverified);
            if is_damaged || verified.is_ok() {
                let result = history::Verified {
                    root,
                    is_damaged,
                    is_complete: self.is_complete(),
                    is_sample: self.options.sample.is_some(),
                };
                history::record_verifications(session, &[result]);
            }
        }
        verified
    }
}

/// Records damaged blocks in the home, so that exports do not reuse them.
fn record_damage(session: &Session, damaged: &[Cid]) -> Result<(), Error> {
    let note = || -> Result<(), Error> {
        let store = session.open_store_to_write("verify")?;
        for cid in damaged {
            catalog::set_damaged(&store, cid)?;
        }
        Ok(store.commit()?)
    };
    note().or_else(|error| {
        session.warn(
            "damage-not-recorded",
            format!(
                "cannot record the damage in this home, so later exports may reuse the damaged \
             blocks: {error}"
            ),
        )
    })
}
