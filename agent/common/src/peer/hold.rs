//! Options of `souverain peer add` that make this node hold copies for a member.

use std::fmt;

use holders::holding::{Account, Terms};
use jiff::Span;
use network::node::PeerId;
use serde::Serialize;
use snapshot::{
    federation::{Federation, Invite, Member},
    home::Home,
    name::Name,
};

use crate::{
    Error, Session,
    input::Age,
    text::{Printable, Size},
};

const KEEP_DAYS_DEFAULT: i64 = 30;

/// Terms on which this node holds copies for a member.
#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct HoldOptions {
    /// Hold copies of the node's snapshots up to this size, such as 200GiB; 0 takes no new copies, and deletes none
    #[arg(long, value_name = "SIZE", value_parser = parse_quota)]
    pub hold: Option<u64>,
    /// Keep each new copy for this time, whatever its owner says [default: 30d]
    #[arg(long, value_name = "AGE")]
    pub keep_at_least: Option<Age>,
    /// Give the node the name, the quota and the copies of this peer, which it replaces after `souverain recover`
    #[arg(long, value_name = "PEER")]
    pub replaces: Option<String>,
}

/// Quota of an owner, and its use.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Hold {
    pub snapshots: Option<usize>,
    pub used_bytes: Option<u64>,
    /// Reason why the copies cannot be read.
    pub damage: Option<String>,
    pub quota_bytes: u64,
    pub keep_at_least: String,
}

impl HoldOptions {
    /// Returns the account that the node of an invite has or takes over. Fails if the options do not fit it.
    pub(super) fn account(&self, home: &Home, invite: &Invite) -> Result<Option<Account>, Error> {
        let own = account_of(home, &invite.peer)?;
        let Some(replaced) = &self.replaces else {
            if own.is_none() && self.hold.is_none() && self.keep_at_least.is_some() {
                return Err(Error::usage("this node holds no copies for the peer")
                    .with_hint("pass `--hold SIZE` too"));
            }
            return Ok(own);
        };
        let replaced = find_account(home, replaced)?;
        if own.is_some_and(|own| own.store_directory() != replaced.store_directory()) {
            return Err(Error::usage("the new node already has a quota of its own")
                .with_hint("leave out `--replaces`; `souverain peer drop PEER` deletes the old copies when nobody needs them"));
        }
        Ok(Some(replaced))
    }

    /// Removes the member of `--replaces`, and returns its name.
    pub(super) fn remove_replaced(
        &self,
        account: Option<&Account>,
        federation: &mut Federation,
    ) -> Option<Name> {
        let terms = &account.filter(|_| self.replaces.is_some())?.terms;
        federation.remove(&terms.owner.origin());
        terms.name.as_ref()?.parse().ok()
    }

    /// Creates or changes the account of a member, and adds its terms to the log entry.
    pub(super) fn apply(
        &self,
        session: &Session,
        home: &Home,
        account: Option<Account>,
        member: &Member,
    ) -> Result<(), Error> {
        let earlier = account.as_ref().map(|account| &account.terms);
        let Some(quota) = self.hold.or(earlier.map(|terms| terms.quota)) else {
            return Ok(());
        };
        let keep_at_least = self.keep_at_least.map(|Age(span)| span);
        let keep_at_least = keep_at_least.or(earlier.map(|terms| terms.keep_at_least));
        let terms = Terms {
            owner: member.invite.clone(),
            name: member.name.as_ref().map(Name::to_string),
            quota,
            keep_at_least: keep_at_least.unwrap_or(Span::new().days(KEEP_DAYS_DEFAULT)),
        };
        let entry = &session.log_entry;
        entry.add_detail("hold", &format!("{quota} {:#}", terms.keep_at_least));
        if let Some(earlier) = earlier.filter(|_| self.replaces.is_some()) {
            entry.add_detail("replaces", &earlier.owner.peer.to_string());
        }
        match account {
            Some(mut account) => account.set_terms(terms)?,
            None => {
                Account::create(home.path(), terms)?;
                session.note("copies arrive once their owner has added this node with `souverain peer add` and `souverain copy add`");
            }
        }
        Ok(())
    }
}

impl Hold {
    /// Also returns the error if the account is damaged.
    pub fn of(account: &Account) -> (Self, Option<Error>) {
        let used = account.used().map_err(Error::from);
        let hold = Self {
            snapshots: account.roots().ok().map(|roots| roots.len()),
            used_bytes: used.as_ref().ok().copied(),
            damage: used.as_ref().err().map(ToString::to_string),
            quota_bytes: account.terms.quota,
            keep_at_least: format!("{:#}", account.terms.keep_at_least),
        };
        (hold, used.err())
    }
}

impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Some(snapshots), Some(used)) = (self.snapshots, self.used_bytes) else {
            return write!(f, "DAMAGED: {}", self.damage.as_deref().unwrap_or_default());
        };
        let (used, quota) = (Size(used), Size(self.quota_bytes));
        let plural = if snapshots == 1 { "" } else { "s" };
        write!(
            f,
            "{snapshots} snapshot{plural} held in {used} of {quota}, for at least {}",
            self.keep_at_least
        )
    }
}

pub(super) fn account_of(home: &Home, peer: &PeerId) -> Result<Option<Account>, Error> {
    let mut accounts = Account::list(home.path())?.into_iter();
    Ok(accounts.find(|account| account.terms.owner.peer == *peer))
}

/// Finds an account by the name or the peer id of its owner, who need not be a member any more.
pub(super) fn find_account(home: &Home, word: &str) -> Result<Account, Error> {
    let mut accounts = Account::list(home.path())?;
    accounts.retain(|Account { terms, .. }| {
        terms.name.as_deref() == Some(word) || terms.owner.peer.to_string() == word
    });
    let word = Printable(word);
    match (accounts.pop(), accounts.is_empty()) {
        (Some(account), true) => Ok(account),
        (Some(_), false) => Err(Error::usage(format!("several owners had the name {word}"))
            .with_hint("pass the peer id, which `souverain status --json` prints")),
        (None, _) => Err(
            Error::usage(format!("this node holds no copies for {word}"))
                .with_hint("`souverain peer copies` lists the held copies and their owners"),
        ),
    }
}

fn parse_quota(text: &str) -> Result<u64, String> {
    match protocol::size::parse(text).map_err(|error| error.to_string())? {
        1..1024 if text.ends_with(|c: char| c.is_ascii_digit()) => {
            Err("the unit is missing: write a size such as 500MiB, 200GiB or 2TiB".to_owned())
        }
        size => Ok(size),
    }
}
