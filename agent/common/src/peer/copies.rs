//! Manages the copies that this node holds for others.

use std::collections::BTreeSet;

use cid::Cid;
use holders::holding::{Account, HeldCopy};
use jiff::Timestamp;
use protocol::log::entry::{Action, SUBJECTS_MAX};
use serde::Serialize;
use snapshot::{clock, home::Home};
use tlog::Event;

use super::hold::find_account;
use crate::{Error, ErrorCode, Session};

/// Held copies to delete.
#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct DropOptions {
    /// Name or peer id of the owner
    #[arg(value_name = "PEER")]
    pub owner: String,
    /// Snapshots to delete, as printed by `souverain peer copies` [default: all]
    #[arg(value_name = "CID")]
    pub snapshots: Vec<Cid>,
}

impl DropOptions {
    pub fn new(owner: impl Into<String>) -> Self {
        Self {
            owner: owner.into(),
            snapshots: Vec::new(),
        }
    }
}

/// Copy that this node holds for another.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Held {
    pub owner: String,
    pub cid: String,
    pub since: Timestamp,
    pub kept_until: Timestamp,
    pub released_from: Option<Timestamp>,
}

/// Checked deletion of held copies, which has changed nothing yet.
pub struct PlannedDrop<'a> {
    pub copies: Vec<Held>,
    /// Words for a question to the user: "deletes 2 of …".
    pub effect: String,
    session: &'a Session,
    home: Home,
    account: Account,
    roots: Vec<Cid>,
}

/// Result of a deletion.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Dropped {
    pub snapshots: usize,
    /// Size of the freed space.
    pub bytes: u64,
}

/// Reports the copies of an owner, or of all owners.
pub fn list(
    session: &Session,
    owner: Option<&str>,
    on_copy: &mut dyn FnMut(&Held) -> Result<(), Error>,
) -> Result<(), Error> {
    let home = session.open_home()?;
    let accounts = match owner {
        Some(owner) => vec![find_account(&home, owner)?],
        None => Account::list(home.path())?,
    };
    let mut is_empty = true;
    for account in &accounts {
        for copy in account.ledger()?.copies {
            is_empty = false;
            on_copy(&Held::of(account, &copy))?;
        }
    }
    if is_empty {
        session.note("no copies are held");
    }
    Ok(())
}

/// Finds the copies to delete. This is the dry run.
pub fn prepare_drop<'a>(
    session: &'a Session,
    options: &DropOptions,
) -> Result<PlannedDrop<'a>, Error> {
    let home = session.open_home()?;
    let account = find_account(&home, &options.owner)?;
    let (ledger, owner) = (account.ledger()?, account.label());
    if let Some(root) = options
        .snapshots
        .iter()
        .find(|root| ledger.find(root).is_none())
    {
        return Err(
            Error::failed(format!("this node does not hold {root} for {owner}"))
                .with_code(ErrorCode::NoSuchSnapshot)
                .with_hint(format!("`souverain peer copies {owner}` lists the copies")),
        );
    }
    let mut copies = ledger.copies;
    copies.retain(|copy| options.snapshots.is_empty() || options.snapshots.contains(&copy.root));

    let early = copies.iter().filter(|copy| copy.kept_until > clock::now());
    let effect = format!(
        "deletes {} of the copies of {owner}, {} of them before their minimum time",
        copies.len(),
        early.count()
    );
    Ok(PlannedDrop {
        roots: copies.iter().map(|copy| copy.root).collect(),
        copies: copies.iter().map(|copy| Held::of(&account, copy)).collect(),
        effect,
        session,
        home,
        account,
    })
}

impl PlannedDrop<'_> {
    /// Deletes the copies, even before their minimum time has passed.
    pub fn apply(self) -> Result<Dropped, Error> {
        let Self {
            session,
            home,
            account,
            roots,
            ..
        } = self;
        let record = || {
            roots.chunks(SUBJECTS_MAX).try_for_each(|roots| {
                let event = Event {
                    subject: roots.to_vec(),
                    details: vec![("owner", account.terms.owner.peer.to_string())],
                    ..Event::success(Action::HOLD_RELEASE)
                };
                session.caller(&home).record(event).map(drop)
            })
        };
        // The entries come first, unless there is no room for them: no copy may vanish without a trace.
        let is_recorded = match record() {
            Err(_) if account.is_disk_full() => false,
            recorded => recorded.map(|()| true)?,
        };
        let dropped = Dropped {
            snapshots: roots.len(),
            bytes: account.drop_copies(&BTreeSet::from_iter(roots.clone()), &session.progress)?,
        };
        if !is_recorded {
            record()?;
        }
        Ok(dropped)
    }
}

/// Accepts the releases of an owner again, and returns its name.
pub fn unfreeze(session: &Session, owner: &str) -> Result<String, Error> {
    session.logged(|| {
        let home = session.open_home()?;
        let account = find_account(&home, owner)?;

        if account.ledger()?.attempt.is_some() {
            let peer = account.terms.owner.peer.to_string();
            session.log_entry.begin(&home, Action::CONFIG)?;
            session.log_entry.add_detail("unfrozen", &peer);
            account.unfreeze()?;
            session.log_entry.record_success()?;
        }
        Ok(account.label())
    })
}

impl Held {
    fn of(account: &Account, copy: &HeldCopy) -> Self {
        Self {
            owner: account.label(),
            cid: copy.root.to_string(),
            since: copy.since,
            kept_until: copy.kept_until,
            released_from: copy.released_from(),
        }
    }
}
