//! Warns about snapshots that contain only a part of a source.

use snapshot::import::PlannedSource;

use crate::{Error, Session, export::describe, omissions, text::Printable};

/// Warns about each source of which the snapshot contains only a part, and about the consequences that the export noticed,
/// such as missing foreign keys.
pub(super) fn warn_of_parts(session: &Session, planned: &[PlannedSource<'_>]) -> Result<(), Error> {
    let is_subscriber = (session.home()).is_ok_and(|home| delivery::subscription::has_any(&home));
    for source in planned.iter().map(|part| part.source) {
        if let Some(rules) = describe(&source.selection) {
            let (name, rules) = (Printable(&source.name), Printable(&rules));
            let text = format!("the snapshot contains only a part of {name}: {rules}");
            // A subscriber expects only the share of its tenant.
            match (source.selection.only.iter()).any(|rule| rule.starts_with("tenant ")) {
                true if is_subscriber => session.note(text),
                _ => session.warn("partial-source", text)?,
            }
            // `warn_of_gaps` prints the others.
            let warnings = source.warnings.iter();
            for warning in warnings.filter(|warning| !warning.kind.is_about_data()) {
                if omissions::parse(warning).is_none() {
                    session.warn("partial-source", Printable(warning))?;
                }
            }
            let omitted = omissions::of_source(source);
            for text in omissions::summarize(omitted.iter().filter(|one| !omissions::is_loss(one)))
            {
                session.note(text);
            }
        }
    }
    Ok(())
}
