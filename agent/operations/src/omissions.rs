//! Tells a tenant what its snapshot lacks.
//!
//! A *decision* of the operator gets a note, also while it is open. A *loss* gets a warning. The records of
//! [`connectors::gaps`] are neither: they are sentences already, and the tenant can accept them.

use std::collections::BTreeMap;

use connectors::gaps;
pub use delivery::{Omitted, OmittedKind};
use protocol::manifest::SourceMeta;
use snapshot::{blanks, omission::Omission};

use crate::{
    Error, Session,
    text::{Printable, first_few},
};

/// Reads a warning of a manifest. Returns `None` unless it records a decision or a loss.
#[must_use]
pub fn parse(warning: &str) -> Option<Omitted> {
    match blanks::column_of(warning) {
        Some(column) => Some(Omitted::new(OmittedKind::Secrets, vec![column.to_owned()])),
        None => Omission::parse(warning).map(Omitted::from),
    }
}

/// Returns true for data that is missing without an explanation.
#[must_use]
pub fn is_loss(omitted: &Omitted) -> bool {
    matches!(omitted.kind, OmittedKind::Files | OmittedKind::Other)
}

/// Returns a printable sentence with all items.
#[must_use]
pub fn describe(omitted: &Omitted) -> String {
    sentence(omitted.kind, &labels(omitted, usize::MAX).join(", "))
}

/// Returns one short printable sentence for each kind.
pub(crate) fn summarize<'a>(all: impl IntoIterator<Item = &'a Omitted>) -> Vec<String> {
    const EXAMPLES_MAX: usize = 3;
    let mut kinds = BTreeMap::<_, Vec<_>>::new();
    for omitted in all {
        kinds
            .entry(omitted.kind)
            .or_default()
            .extend(labels(omitted, EXAMPLES_MAX));
    }
    kinds
        .into_iter()
        .map(|(kind, labels)| sentence(kind, &first_few(labels.into_iter())))
        .collect()
}

pub(crate) fn is_gap(omitted: &Omitted) -> bool {
    matches!(
        omitted.kind,
        OmittedKind::HiddenObjects | OmittedKind::LostFolder | OmittedKind::OwnerlessFiles
    )
}

pub(crate) fn of_source(source: &SourceMeta) -> Vec<Omitted> {
    source
        .warnings
        .iter()
        .filter_map(|one| parse(one))
        .collect()
}

/// Returns the entry of the signed contents for any record of a manifest.
pub(crate) fn for_contents(record: &str) -> Option<Omitted> {
    let kind = if gaps::is_hidden(record) {
        OmittedKind::HiddenObjects
    } else if gaps::is_lost_folder(record) {
        OmittedKind::LostFolder
    } else if gaps::is_record(record) {
        OmittedKind::OwnerlessFiles
    } else {
        return parse(record).map(Omitted::for_contents);
    };
    Some(Omitted::new(kind, Vec::new()))
}

/// Warns the reader of a snapshot.
pub(crate) fn warn_of_losses(session: &Session, all: &[Omitted]) -> Result<(), Error> {
    for text in summarize(all.iter().filter(|one| is_loss(one))) {
        session.warn(
            "incomplete-snapshot",
            format!("the snapshot is incomplete: {text}"),
        )?;
    }
    Ok(())
}

fn sentence(kind: OmittedKind, list: &str) -> String {
    let start = match kind {
        OmittedKind::Undecided => "data is missing until the operator decides whose it is",
        OmittedKind::Files => "files that rows name are missing at the operator",
        OmittedKind::Tables => "the operator withholds these tables",
        OmittedKind::Columns => "the operator withholds these columns",
        OmittedKind::ColumnsOfOthers => "rows of others have placeholders in these columns",
        OmittedKind::Secrets => {
            "rows that are not the tenant's alone lack the secrets in these columns"
        }
        OmittedKind::Rows => "rows that also concern others are withheld",
        OmittedKind::OwnerlessRows => "rows without a tenant are withheld from these tables",
        OmittedKind::Links => "links to withheld rows are empty in these columns",
        OmittedKind::Code => "the operator withholds this code of the schema",
        OmittedKind::HiddenObjects => {
            "the operator's export may not see all triggers, routines or events"
        }
        OmittedKind::LostFolder => "the earlier content of a folder is gone",
        OmittedKind::OwnerlessFiles => {
            "some files are left out, because the plan does not say whose they are"
        }
        _ => "data is left out for a reason that only a newer souverain knows",
    };
    if list.is_empty() {
        return start.to_owned();
    }
    format!("{start}: {}", Printable(list))
}

/// Names the tables or columns, or counts the rows or files and gives examples.
fn labels(omitted: &Omitted, examples_max: usize) -> Vec<String> {
    let Omitted {
        kind,
        name,
        items,
        count,
        ..
    } = omitted;
    if kind.has_private_items() {
        let examples = &items[..items.len().min(examples_max)];
        if examples.is_empty() {
            return vec![format!("{count} in {name}")];
        }
        let more = if (examples.len() as u64) < *count {
            ", …"
        } else {
            ""
        };
        return vec![format!("{count} in {name} ({}{more})", examples.join(", "))];
    }
    if name.is_empty() {
        return items.clone();
    }
    if items.is_empty() {
        return vec![name.clone()];
    }
    let label = |item: &String| match kind {
        OmittedKind::Undecided => format!("the rows of {name} with the type {item}"),
        _ => format!("{name}.{item}"),
    };
    items.iter().map(label).collect()
}
