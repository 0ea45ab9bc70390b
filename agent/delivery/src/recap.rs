//! Reconstructs the state of a tenant from its log and the roster. After a restore, both can be newer than the account file.

use std::{collections::BTreeSet, path::Path};

use libp2p_identity::PeerId;
use memchr::memmem;
use protocol::log::entry::{Action, EntryFields, Outcome};

use crate::{
    DeliveryError, Fingerprint, TenantLog,
    account_state::State,
    format::entries::{inline, inlined},
    history::scan_for,
    homes,
    pause::{Pause, own_log},
    roster::{
        RowChange,
        pauses::{roster_of, size_in_roster},
    },
};

/// Subject of the `config` entry with which a departure begins.
pub(crate) const LEAVING: &[u8] = b"leaving";
/// Start of the subject of the `config` entry for a lost row. The change and the plan follow, with a space between them.
pub(crate) const ROW_LOST: &str = "row ";
const LEAVE_COMMAND: &str = "tenant leave";

/// Actions that cannot be replayed from their log entries. The operator must repeat them, or data can be exposed.
const UNREPEATABLE: [Action; 9] = [
    Action::CONFIG,
    Action::DELIVER_ERASURES,
    Action::ERASE,
    Action::HOLDER_ADD,
    Action::HOLDER_REMOVE,
    Action::RECIPIENTS_REMOVE,
    Action::SUBJECT_ERASE,
    Action::TOKEN_REVOKE,
    Action::UNSHARE,
];

#[derive(Debug, Default)]
pub(crate) struct Recap {
    pub(crate) size: u64,
    pub(crate) history: TenantLog,
    /// Size of the log according to the roster. `None` unless the home is behind the roster.
    pub(crate) size_in_roster: Option<u64>,
    /// True if the log or the roster says that the tenant has left.
    pub(crate) has_left: bool,
    pub(crate) was_removed: bool,
    /// Change and plan of the first lost row in the recovered entries. The log cannot give back a later decision about it.
    pub(crate) lost_row: Option<(RowChange, String)>,
    /// Actions that the operator must repeat: the [`UNREPEATABLE`] ones in recovered entries, and commands
    /// that only the roster has recorded.
    pub(crate) to_repeat: BTreeSet<String>,
    /// Subscriptions that the roster or the operator has ended.
    revoked: BTreeSet<Fingerprint>,
    nodes_in_roster: BTreeSet<String>,
}

impl Recap {
    pub(crate) fn read(home: &Path, pause: &Pause) -> Result<Self, DeliveryError> {
        let log = own_log(home)?;
        let size = log.head().size;
        let mut recap = Self {
            size,
            history: TenantLog::read(&log)?,
            size_in_roster: size_in_roster(home)?,
            revoked: pause.revoked.clone(),
            ..Self::default()
        };
        let words = UNREPEATABLE.map(|action| action.to_string());
        let words = words.each_ref().map(memmem::Finder::new);
        scan_for(&log, pause.from..size, &words, |_, fields| {
            recap.add_returned(fields)
        })?;
        recap.has_left = recap.history.left.is_some();
        if recap.size_in_roster.is_some()
            && let Some((roster, name)) = roster_of(home)
        {
            if let Some(tenant) = roster.tenant(&name)? {
                recap.has_left |= tenant.has_left;
                recap.was_removed = tenant.was_removed;
                if tenant.is_leaving && State::read(home)?.leaving.is_none() {
                    recap.to_repeat.insert(LEAVE_COMMAND.to_owned());
                }
                if tenant.is_suspended && !homes::is_suspended(home) {
                    recap.to_repeat.insert("tenant suspend".to_owned());
                }
            }
            for one in roster.subscribers(&name)? {
                if one.revoked_ms.is_some() {
                    recap.revoked.insert(one.fingerprint);
                } else {
                    recap.nodes_in_roster.insert(one.node);
                }
            }
        }
        Ok(recap)
    }

    /// Iterates over the node and fingerprint of each subscription that is not revoked.
    pub(crate) fn active(&self) -> impl Iterator<Item = (&String, Fingerprint)> {
        let all = self.history.subscribed();
        all.map(|one| (&one.node, one.fingerprint))
            .filter(|(_, fingerprint)| !self.revoked.contains(fingerprint))
    }

    pub(crate) fn is_active(&self, fingerprint: Fingerprint) -> bool {
        self.active().any(|(_, other)| other == fingerprint)
    }

    /// Returns the nodes that follow the log.
    pub(crate) fn nodes(&self) -> BTreeSet<&str> {
        let logged = self.active().map(|(node, _)| node);
        let all = logged.chain(&self.nodes_in_roster).map(String::as_str);
        // A key from the portal has no peer id.
        all.filter(|node| node.parse::<PeerId>().is_ok()).collect()
    }

    fn add_returned(&mut self, fields: &EntryFields) {
        if fields.outcome != Outcome::Ok || !UNREPEATABLE.contains(&fields.action) {
            return;
        }
        if let Some(lost) = lost_row(fields) {
            self.lost_row.get_or_insert(lost);
        } else if fields.subject == inline(LEAVING) {
            self.to_repeat.insert(LEAVE_COMMAND.to_owned());
        } else {
            self.to_repeat.insert(fields.action.to_string());
        }
    }
}

fn lost_row(fields: &EntryFields) -> Option<(RowChange, String)> {
    let text = String::from_utf8(inlined(&fields.subject)).ok()?;
    let (name, plan) = text.strip_prefix(ROW_LOST)?.split_once(' ')?;
    let change = RowChange::ALL.into_iter().find(|one| one.name() == name)?;
    (fields.action == Action::CONFIG).then(|| (change, plan.to_owned()))
}
