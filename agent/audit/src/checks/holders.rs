//! Each copy is in a declared place that the owner allows. There is one finding for each place, and for each unknown holder.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use cid::Cid;
use holders::copies::{Settings, place_of};
use snapshot::places::{HOME, Place};
use tlog::CopyKind;

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::{Evidence, copies::UNRECORDED, log::EntryRef, quote},
    text::{Message, Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "places-holders",
    criteria: &[
        "gdpr-44",
        "gdpr-30",
        "csf-sov-3",
        "c3a-sov-3",
        "secnumcloud-19.2",
        "nis2-4.2",
    ],
    tenants: ForTenants::Merged,
    run,
};

/// Evidence that a holder has a snapshot.
struct Copy<'a> {
    holder: &'a str,
    root: Cid,
    kind: CopyKind,
    entry: Option<EntryRef>,
}

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let hosting = evidence.hosting.as_ref();
    let home = hosting
        .and_then(|hosting| hosting.place.as_deref())
        .unwrap_or(HOME);
    // Places and unknown holders can have the same names.
    let key = |holder| match place_of(&evidence.places, holder) {
        Some(place) => (place.name.as_str(), true),
        None => (directory_or_name(evidence, holder), false),
    };
    let mut groups: BTreeMap<(&str, bool), Vec<Copy<'_>>> =
        BTreeMap::from([(key(home), Vec::new())]);
    for (holder, copies) in &evidence.copies {
        let copies = copies.iter().map(|(&(root, kind), &entry)| Copy {
            holder,
            root,
            kind,
            entry,
        });
        groups.entry(key(holder)).or_default().extend(copies);
    }
    let mut findings = Vec::new();
    for ((name, is_declared), mut copies) in groups {
        copies.sort_by_key(|copy| std::cmp::Reverse(copy.entry));
        let has_home = key(home) == (name, is_declared);
        let place = evidence
            .places
            .iter()
            .find(|place| is_declared && place.name == name);
        let finding = match place {
            Some(place) => declared(evidence, place, &copies, has_home),
            None => unknown(evidence, name),
        };
        // The scope of a server's report counts the snapshots of all homes.
        let is_alone = hosting.is_none() && evidence.inputs.tenants.homes.is_empty();
        let home =
            (has_home && is_alone).then(|| message!("place.home", n = evidence.snapshots.len()));
        findings.push(
            finding
                .because(home)
                .examples(copies.iter().map(|copy| describe(evidence, copy))),
        );
    }
    // A forbidden place is worse than an unknown one.
    findings.sort_by_key(|finding| finding.title.key != "place.forbidden");
    let deleted = evidence
        .log
        .deletions()
        .map(|(entry, holder, by)| (holder, (entry, by)));
    let mut deleted: BTreeMap<_, _> = deleted.collect();
    // Later copies make the statement obsolete.
    deleted.retain(|holder, _| {
        !evidence
            .copies
            .keys()
            .any(|name| Path::new(name).starts_with(holder))
    });
    findings.extend(deleted.into_iter().filter_map(|(holder, (entry, by))| {
        let until = evidence.valid_until(entry.time, evidence.settings.limits.statement)?;
        let answer = message!(
            "place.deleted",
            holder = Value::code(label(evidence, holder))
        );
        let signed = message!(
            "statement.signed",
            by = by,
            date = Value::date(entry.time),
            entry = entry.seq
        );
        Some(
            Finding::new(Status::Stated, message!("place.question"))
                .about(&format!("deleted {holder}"))
                .because([answer, signed])
                .until(until),
        )
    }));
    if hosting.is_some_and(|hosting| hosting.has_own_copies) {
        findings.push(Finding::new(
            Status::NotChecked,
            message!("tenants.own-copies"),
        ));
    }
    findings
}

fn declared(
    evidence: &Evidence<'_>,
    place: &Place,
    copies: &[Copy<'_>],
    has_home: bool,
) -> Finding {
    let places = &evidence.places;
    let facts = message!(
        "place.facts",
        place = Value::code(&place.name),
        operator = place.operator.as_str(),
        country = place.country.to_string(),
        control = place.controlled_from.to_string(),
    );
    let Some(country) = [&place.country, &place.controlled_from]
        .into_iter()
        .find(|country| !places.allows(country))
    else {
        let title = message!("place.pass", place = Value::code(&place.name));
        return Finding::new(Status::Pass, title)
            .about(&place.name)
            .because([facts]);
    };
    // A pin and a share end with a command of their own.
    let holders: BTreeSet<&str> = copies
        .iter()
        .filter(|copy| {
            !matches!(copy.kind, CopyKind::Shared | CopyKind::Pinned) || copy.holder == UNRECORDED
        })
        .map(|copy| directory_or_name(evidence, copy.holder))
        .collect();
    let deletions = holders.into_iter().map(|holder| {
        format!(
            "audit deleted {} --by NAME",
            quote(name_of(evidence, holder))
        )
    });
    let commands = copies
        .iter()
        .flat_map(|copy| withdrawal(evidence, copy))
        .chain(deletions);
    let commands = commands.chain(has_home.then(|| declaration(&place.name)));
    Finding::new(Status::Fail, message!("place.forbidden"))
        .about(&place.name)
        .because([
            facts,
            message!("place.not-allowed", country = country.to_string()),
        ])
        .fixed_by(commands.map(|arguments| evidence.command(arguments)))
        .note(if has_home {
            message!("place.move-note")
        } else {
            message!("place.delete-note")
        })
}

fn unknown(evidence: &Evidence<'_>, holder: &str) -> Finding {
    let name = name_of(evidence, holder);
    Finding::new(Status::Fail, message!("place.unknown"))
        .about(&name)
        .because([message!(
            "place.undeclared",
            holder = Value::code(label(evidence, holder))
        )])
        .because((holder == UNRECORDED).then(|| message!("place.unrecorded")))
        .fixed_by([evidence.command(declaration(&name))])
        .note(message!("place.declare-note"))
}

fn declaration(name: &str) -> String {
    format!(
        "audit place {} --operator OPERATOR --country COUNTRY --controlled-from CONTROLLING_COUNTRY",
        quote(name)
    )
}

/// Returns the arguments of the commands that end the access or the pin of a holder.
fn withdrawal(
    evidence: &Evidence<'_>,
    Copy {
        holder, root, kind, ..
    }: &Copy<'_>,
) -> Vec<String> {
    match kind {
        CopyKind::Shared => {
            let (Some(share), Ok(peer)) = (evidence.sharing.shares.get(root), holder.parse())
            else {
                return Vec::new();
            };
            let name = name_of(evidence, holder);
            let has_peer = |group: &&_| {
                evidence
                    .sharing
                    .groups
                    .get(*group)
                    .is_some_and(|peers| peers.contains(&peer))
            };
            let groups = share
                .groups
                .iter()
                .filter(has_peer)
                .map(|group| format!("group {group} --remove {name}"));
            groups
                .chain(
                    share
                        .peers
                        .contains(&peer)
                        .then(|| format!("share {root} --without {name}")),
                )
                .collect()
        }
        CopyKind::Held | CopyKind::Received => added(evidence, holder)
            .map(|settings| format!("copy remove {}", settings.name))
            .collect(),
        CopyKind::Pinned if holder.contains([':', '/']) => vec![format!(
            "pin remove {root} --backend {}",
            quote(format!("kubo={holder}"))
        )],
        CopyKind::Pinned if *holder != UNRECORDED => {
            vec![format!("pin remove {root} --pin-service {}", quote(holder))]
        }
        _ => Vec::new(),
    }
}

fn describe(evidence: &Evidence<'_>, copy: &Copy<'_>) -> Message {
    let (holder, cid) = (Value::code(label(evidence, copy.holder)), copy.root);
    let Some(entry) = copy.entry else {
        let key = match copy.kind {
            CopyKind::Held => "place.unreleased",
            _ => "place.has-access",
        };
        return message!(key, holder = holder, cid = cid);
    };
    let key = match copy.kind {
        CopyKind::Served => "place.served",
        CopyKind::Pinned => "place.pinned",
        CopyKind::Shared => "place.shared",
        CopyKind::Received => "place.received",
        CopyKind::Written => "place.written",
        CopyKind::Held => "place.held",
    };
    message!(
        key,
        holder = holder,
        cid = cid,
        date = Value::date(entry.time),
        entry = entry.seq
    )
}

/// Returns the holders from `souverain copy add` that have this address.
fn added<'a>(evidence: &'a Evidence<'_>, holder: &'a str) -> impl Iterator<Item = &'a Settings> {
    let all = evidence.holders.iter().map(|(settings, _)| settings);
    all.filter(move |settings| settings.address.in_log().trim_end_matches('/') == holder)
}

/// All files of a directory are one holder.
fn directory_or_name<'a>(evidence: &Evidence<'_>, holder: &'a str) -> &'a str {
    let mut kinds = evidence
        .copies
        .get(holder)
        .into_iter()
        .flat_map(BTreeMap::keys);
    if kinds.any(|(_, kind)| *kind == CopyKind::Held) || added(evidence, holder).next().is_some() {
        return holder;
    }
    let is_multiaddr = ["/ip4/", "/ip6/", "/dns", "/unix/"]
        .iter()
        .any(|start| holder.starts_with(start));
    match holder.rsplit_once('/') {
        Some((directory, _)) if directory.starts_with('/') && !is_multiaddr => directory,
        _ => holder,
    }
}

/// Returns the name that the home gave to a peer, or else the holder itself.
fn name_of(evidence: &Evidence<'_>, holder: &str) -> String {
    let member = evidence
        .federation
        .members()
        .find(|member| member.invite.peer.to_string() == holder);
    member
        .and_then(|member| member.name.as_ref())
        .map_or(holder.to_owned(), ToString::to_string)
}

fn label(evidence: &Evidence<'_>, holder: &str) -> String {
    match name_of(evidence, holder) {
        name if name == holder => name,
        name => format!("{name} ({holder})"),
    }
}
