//! Lists the copies outside the home that an erasure makes unreadable.

use std::collections::BTreeSet;

use cid::Cid;
use holders::copies::{Records, Settings, UnnamedCopies};
use network::sharing;
use serde::Serialize;
use snapshot::home::Home;
use store::Store;
use tlog::CopyKind;

use crate::{
    Error,
    text::{as_text, in_seconds},
};

/// Copy of a snapshot outside the home.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[non_exhaustive]
pub struct OutsideCopy {
    #[serde(rename = "cid", serialize_with = "as_text")]
    pub root: Cid,
    /// `written`, `pinned`, `served`, `shared` or `copied`.
    pub how: &'static str,
    /// `None` if the log does not name it in clear text.
    pub holder: Option<String>,
    /// End of the lock or the minimum time at the holder.
    pub kept_until: Option<String>,
}

/// Returns the copies that the log and the store know of, and everyone who may have fetched one.
pub(super) fn find(
    home: &Home,
    store: &Store,
    roots: &BTreeSet<Cid>,
) -> Result<BTreeSet<OutsideCopy>, Error> {
    let copy = |root: &Cid, how, holder| OutsideCopy {
        root: *root,

        how,
        holder,
        kept_until: None,
    };
    let mut found = BTreeSet::new();
    for logged in tlog::copies(home, roots)? {
        let how = match logged.kind {
            CopyKind::Written => "written",
            CopyKind::Pinned => "pinned",
            CopyKind::Held | CopyKind::Received => "copied",
            CopyKind::Shared => "shared",
            CopyKind::Served => "served",
        };
        found.insert(copy(&logged.root, how, logged.holder));
    }
    for settings in Settings::list(home.path())? {
        let records = Records::read(home.path(), &settings.name)?;
        let in_log = Some(settings.address.in_log());
        for (root, held) in records.copies().filter(|(root, _)| roots.contains(root)) {
            found.retain(|other| other.root != root || other.holder != in_log);
            found.insert(OutsideCopy {
                kept_until: held.kept_until.map(in_seconds),
                ..copy(&root, "copied", Some(settings.name.to_string()))
            });
        }
    }
    let unnamed = UnnamedCopies::read(home.path())?;
    for root in roots {
        // Earlier versions did not log files.
        if found
            .iter()
            .all(|copy| copy.root != *root || copy.how == "served")
            && let Some(last) = unnamed.last(store, root)?
        {
            found.insert(copy(root, "copied", Some(last.place)));
        }
        let share = sharing::share(store, root)?;
        let peers = share.peers.iter().map(ToString::to_string);
        let groups = share.groups.iter().map(ToString::to_string);
        let grantees = peers
            .chain(groups)
            .chain(share.public.then(|| "public".to_owned()));
        found.extend(grantees.map(|grantee| copy(root, "shared", Some(grantee))));
    }
    Ok(found)
}
