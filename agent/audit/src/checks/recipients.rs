//! Only declared recipients can decrypt the snapshots.

use std::collections::BTreeMap;

use tlog::{CopyKind, clear_details::abbreviated};

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::{
        Evidence, quote,
        snapshots::{Readers, Snapshot},
    },
    text::{Message, Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "keys-recipients",
    criteria: &["gdpr-32", "csf-sov-3", "c3a-sov-3"],
    tenants: ForTenants::Merged,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let mut opened: BTreeMap<&String, Vec<&Snapshot>> = BTreeMap::new();
    opened.extend(
        evidence
            .default_recipients
            .iter()
            .map(|recipient| (recipient, Vec::new())),
    );
    for snapshot in evidence.snapshots.iter().rev() {
        for recipient in snapshot.recipients() {
            opened.entry(recipient).or_default().push(snapshot);
        }
    }
    let is_declared = |recipient: &String| evidence.declared().contains(recipient);
    let (declared, others): (Vec<_>, Vec<_>) = opened
        .into_iter()
        .partition(|(recipient, _)| is_declared(recipient));
    let removals = others
        .iter()
        .filter(|(_, snapshots)| !snapshots.is_empty() && !evidence.lacks_tenant_key())
        .map(|(recipient, _)| {
            evidence.command(format!(
                "recipients remove --all {}{}",
                quote(recipient),
                evidence.identity_option()
            ))
        });
    let defaults = evidence
        .default_recipients
        .iter()
        .any(|recipient| !is_declared(recipient));
    let edit = defaults.then(|| {
        let path = evidence.inputs.home.path().join("recipients.txt");
        match evidence.file_command(&path) {
            Some(print) => format!("{print} > FILE && EDITOR FILE && {print} --from FILE"),
            None => format!("EDITOR {}", quote(path.display())),
        }
    });
    let known = if others.is_empty() {
        Finding::new(Status::Pass, message!("readers.pass")).examples(declared.iter().map(describe))
    } else if evidence.lacks_tenant_key() && !defaults {
        Finding::new(Status::NotChecked, message!("tenants.former-key"))
            .examples(others.iter().map(describe))
    } else {
        Finding::new(Status::Fail, message!("readers.fail"))
            .examples(others.iter().map(describe))
            .fixed_by(edit.into_iter().chain(removals))
            .note(message!("readers.note"))
    };
    let unknown = evidence
        .snapshots
        .iter()
        .rev()
        .filter_map(|snapshot| match snapshot.readers {
            Readers::Recipients(_) => None,
            Readers::Passphrase => Some(message!("readers.passphrase", cid = snapshot.root())),
            Readers::Unknown => Some(message!("readers.foreign", cid = snapshot.root())),
        });
    let unknown = Finding::new(Status::NotChecked, message!("readers.unknown"))
        .about("unknown")
        .examples(unknown);
    let others = [in_files(evidence), unknown]
        .into_iter()
        .filter(|finding| !finding.evidence.is_empty());
    [known].into_iter().chain(others).collect()
}

/// Reports undeclared recipients of snapshots that were exported directly to files, as long as these files count as copies.
fn in_files(evidence: &Evidence<'_>) -> Finding {
    let (mut lines, mut commands) = (Vec::new(), Vec::new());
    for (root, readers) in &evidence.log.unlisted {
        let is_declared = |reader: &&String| {
            evidence
                .declared()
                .iter()
                .any(|declared| abbreviated(declared) == *reader)
        };
        let Some(reader) = readers.iter().find(|reader| !is_declared(reader)) else {
            continue;
        };
        for (holder, _) in evidence
            .copies
            .iter()
            .filter(|(_, copies)| copies.contains_key(&(*root, CopyKind::Written)))
        {
            lines.push(message!(
                "readers.file",
                recipient = Value::code(reader),
                cid = *root,
                holder = Value::code(holder)
            ));
            commands.push(evidence.command(format!("audit deleted {} --by NAME", quote(holder))));
        }
    }
    Finding::new(Status::Fail, message!("readers.fail"))
        .about("CAR")
        .examples(lines)
        .fixed_by(commands)
        .note(message!("readers.file-note"))
}

fn describe((recipient, snapshots): &(&String, Vec<&Snapshot>)) -> Message {
    let recipient = Value::code(recipient);
    match snapshots.first() {
        Some(newest) => message!(
            "readers.opens",
            recipient = recipient,
            n = snapshots.len(),
            cid = newest.root()
        ),
        None => message!("readers.next", recipient = recipient),
    }
}
