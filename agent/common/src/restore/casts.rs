//! `--cast`, and the warnings about a meaning that changes in another engine.

use connectors::conversion::{AppliedCast, CastRule, Conversion, Proposal};
use snapshot::source::SourceError;

use crate::{Error, Session, text::Printable};

/// Plans a conversion with the casts of the user. Times that stay text because of their nanoseconds are cast too, if `allowed`
/// names their column.
pub(super) fn plan(
    rules: &[CastRule],
    allowed: &[String],
    mut convert: impl FnMut(&[CastRule]) -> Result<Conversion, SourceError>,
) -> Result<Conversion, SourceError> {
    let conversion = convert(rules)?;
    let is_allowed = |proposal: &&Proposal| {
        let full = format!("{}.{}", proposal.table, proposal.column);
        let mut names = allowed
            .iter()
            .flat_map(|given| given.split(',').chain([&**given]));
        proposal.only_cuts() && names.any(|name| name == full || name == proposal.column)
    };
    let implied = conversion
        .proposals
        .iter()
        .filter(is_allowed)
        .flat_map(|proposal| &proposal.casts);
    let all = Vec::from_iter(rules.iter().chain(implied).cloned());
    if all.len() == rules.len() {
        return Ok(conversion);
    }
    // A proposal knows only the first rows. If a later one is no time, the column stays text, and the warning says so.
    Ok(convert(&all).unwrap_or(conversion))
}

/// Fails for a rule without an effect. `is_converted` is false if all rows are restored as they are.
pub(super) fn refuse_unused<'a>(
    rules: &[CastRule],
    applied: impl IntoIterator<Item = &'a AppliedCast>,
    is_converted: bool,
) -> Result<(), Error> {
    let applied = Vec::from_iter(applied);
    let Some(unused) = rules
        .iter()
        .find(|rule| !applied.iter().any(|cast| cast.follows(rule)))
    else {
        return Ok(());
    };
    let (problem, hint) = if is_converted {
        (
            "names no column",
            "write TABLE.COLUMN as the snapshot spells it; the table must be imported, and the column not generated",
        )
    } else {
        (
            "has no effect on this import",
            "casts need a database of another engine as the target, or existing tables with `--merge` or `--data-only`",
        )
    };
    Err(Error::usage(format!("`{}` {problem}", Printable(&unused.option()))).with_hint(hint))
}

/// Says how the new tables of a conversion behave differently from their source.
pub(super) fn report(session: &Session, conversion: &Conversion) -> Result<(), Error> {
    for cast in &conversion.casts {
        session.note(Printable(&cast.to_string()));
    }
    for proposal in conversion
        .proposals
        .iter()
        .filter(|proposal| proposal.is_notable)
    {
        session.caution("doubtful-type", Printable(&proposal.to_string()))?;
    }
    for change in &conversion.changes {
        session.caution("changed-meaning", Printable(&change.in_brief()))?;
    }
    Ok(())
}
