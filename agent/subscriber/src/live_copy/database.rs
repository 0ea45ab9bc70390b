//! Passes deliveries to a live copy in a database, and explains its refusals.

use std::collections::BTreeSet;

use common::{
    Error, ErrorCode,
    text::{Printable, shell_quoted},
};
use connectors::{
    conversion::Loss,
    live::{self, LiveCopy, LiveError, Stamp},
};

use super::{
    Difference, Outcome, Report,
    target::{Opened, Target},
};

pub(super) fn check(target: &str) -> Result<(), Error> {
    live::check(target.as_ref()).map_err(convert)
}

pub(super) fn stamp(target: Target<'_>) -> Result<Option<Stamp>, Error> {
    with_copy(target, |copy| copy.stamp())
}

/// Writes a delivery. A repair compares every row; an update saves that with the `previous` delivery.
pub(super) fn write(
    target: Target<'_>,
    new: &Opened,
    previous: Option<&Opened>,
    stamp: &Stamp,
    report: &mut Report,
) -> Result<(), Error> {
    let session = target.deliveries.session;
    let written = with_copy(target, |copy| {
        if report.outcome == Outcome::Repaired {
            copy.repair(delivery(new), stamp)
        } else {
            copy.update(delivery(new), previous.map(delivery), stamp)
        }
    })?;
    for loss in &written.losses {
        session.log_entry.add_detail("allowed-loss", &loss.name());
        session.caution(
            "allowed-loss",
            Printable(&format!("{loss}; {}", loss.kind.effect())),
        )?;
    }
    pass_on(target, written, report)
}

pub(super) fn verify(target: Target<'_>, held: &Opened, report: &mut Report) -> Result<(), Error> {
    let found = with_copy(target, |copy| copy.verify(delivery(held)))?;
    pass_on(target, found, report)
}

fn with_copy<T>(
    target: Target<'_>,
    work: impl FnOnce(&LiveCopy<'_>) -> Result<T, LiveError>,
) -> Result<T, Error> {
    let subscription = target.deliveries.subscription;
    let copy = LiveCopy {
        target: target.copy.target.as_ref(),
        subscription: subscription.origin(),
        plan: target.plan_in_target(),
        allows: &|loss| {
            target
                .copy
                .allow_loss
                .iter()
                .any(|given| is_named(given, loss))
        },
        progress: &target.deliveries.session.progress,
    };
    work(&copy).map_err(|error| match error {
        LiveError::Losses(losses) => refuse(target, &losses),
        LiveError::Taken { .. } if subscription.arrivals.plans().len() > 1 => convert(error)
            .with_code(ErrorCode::TargetExists)
            .with_more_hints(&format!(
                "if two plans deliver the same tables, `{} --plan NAME` follows only one",
                target.command()
            )),
        other => convert(other),
    })
}

/// Returns true if a value of `--allow-loss` names the column of a loss, with or without its table and schema.
fn is_named(given: &str, loss: &Loss) -> bool {
    let full = loss.name();
    let is_it = |name: &str| {
        full.strip_suffix(name)
            .is_some_and(|before| before.is_empty() || before.ends_with('.'))
    };
    is_it(given) || given.split(',').any(is_it)
}

fn refuse(target: Target<'_>, losses: &[Loss]) -> Error {
    let refused = losses.iter().filter(|loss| !loss.allowed);
    let texts = Vec::from_iter(
        refused
            .clone()
            .map(|loss| format!("{} (if allowed, {})", loss.name(), loss.kind.effect())),
    );
    let options = BTreeSet::from_iter(
        refused.map(|loss| format!(" --allow-loss={}", shell_quoted(&loss.name()))),
    );
    // The text is stored and sent as an alert, so it names no row.
    Error::failed(format!(
        "the database would lose something in {}",
        Printable(&texts.join(", "))
    ))
    .with_hint(format!(
        "`{}{}` allows that",
        target.command(),
        Printable(&String::from_iter(options))
    ))
}

fn convert(error: LiveError) -> Error {
    match error {
        LiveError::Target(error) => error.into(),
        LiveError::Source(error) => error.into(),
        other => {
            let mut error = Error::failed(Printable(&other.to_string()));
            if let Some(cause) = std::error::Error::source(&other) {
                error = error.with_cause(cause);
            }
            if let Some(hint) = other.hint() {
                error = error.with_hint(Printable(&hint));
            }
            error
        }
    }
}

fn delivery(opened: &Opened) -> live::Delivery<'_> {
    live::Delivery {
        blocks: &*opened.seekable.blocks,
        snapshot: &opened.seekable.snapshot,
    }
}

fn pass_on(target: Target<'_>, found: live::Report, report: &mut Report) -> Result<(), Error> {
    for note in &found.notes {
        target
            .deliveries
            .session
            .caution("live-copy", Printable(note))?;
    }
    for one in found.tables {
        report.add(Difference::Table {
            table: one.table,
            inserted: one.inserted,
            updated: one.updated,
            deleted: one.deleted,
            schema_differs: one.schema.is_some(),
        });
    }
    Ok(())
}
