//! Tells a tenant what its snapshot lacks.
//!
//! A *decision* of the operator gets a note, also while it is open. A *loss* gets a warning.

use std::collections::BTreeMap;

use delivery::rules::Spared;
pub use delivery::rules::is_loss;
pub use protocol::manifest::{Omission, OmissionKind};

use crate::{
    Error, Session,
    text::{Printable, first_few},
};

/// Returns a printable sentence with all items.
#[must_use]
pub fn describe(omitted: &Omission) -> String {
    sentence(
        omitted.kind.general(),
        &labels(omitted, usize::MAX).join(", "),
    )
}

/// Returns one short printable sentence for each kind.
pub fn summarize<'a>(all: impl IntoIterator<Item = &'a Omission>) -> Vec<String> {
    const EXAMPLES_MAX: usize = 3;
    let mut kinds = BTreeMap::<_, Vec<_>>::new();
    for omitted in all {
        kinds
            .entry(omitted.kind.general())
            .or_default()
            .extend(labels(omitted, EXAMPLES_MAX));
    }
    kinds
        .into_iter()
        .map(|(kind, labels)| sentence(kind, &first_few(labels.into_iter())))
        .collect()
}

/// Lists the first few tables and sources that have lost data.
pub fn names<'a>(losses: impl Iterator<Item = &'a Spared>) -> String {
    let names: Vec<_> = losses.map(|loss| loss.part.name().to_owned()).collect();
    first_few(names.into_iter())
}

/// Warns the reader of a snapshot.
pub(crate) fn warn_of_losses(session: &Session, all: &[Omission]) -> Result<(), Error> {
    for text in summarize(all.iter().filter(|one| is_loss(one))) {
        session.warn(
            "incomplete-snapshot",
            format!("the snapshot is incomplete: {text}"),
        )?;
    }
    Ok(())
}

fn sentence(kind: OmissionKind, list: &str) -> String {
    let start = match kind {
        OmissionKind::Undecided => "data is missing until the operator decides whose it is",
        OmissionKind::Files => "files that rows name are missing at the operator",
        OmissionKind::Tables => "the operator withholds these tables",
        OmissionKind::Columns => "the operator withholds these columns",
        OmissionKind::ColumnsOfOthers => "rows of others have placeholders in these columns",
        OmissionKind::Secrets => {
            "rows that are not the tenant's alone lack the secrets in these columns"
        }
        OmissionKind::Rows => "rows that also concern others are withheld",
        OmissionKind::OwnerlessRows => "rows without a tenant are withheld from these tables",
        OmissionKind::Links => "links to withheld rows are empty in these columns",
        OmissionKind::Code => "the operator withholds this code of the schema",
        OmissionKind::HiddenObjects => {
            "the operator's export may not see all triggers, routines or events"
        }
        OmissionKind::LostFolder => "the earlier content of a folder is gone",
        OmissionKind::OwnerlessFiles => {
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
fn labels(omitted: &Omission, examples_max: usize) -> Vec<String> {
    let Omission {
        kind,
        name,
        items,
        count,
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
        OmissionKind::Undecided => format!("the rows of {name} with the type {item}"),
        _ => format!("{name}.{item}"),
    };
    items.iter().map(label).collect()
}
