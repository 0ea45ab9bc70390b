//! Warns about files and rows that the export of a snapshot left out, and keeps `--replace` from deleting such files.

use std::path::Path;

use protocol::manifest::Manifest;
use snapshot::{
    contents::PathPattern,
    import::{Gap, PlannedSource, may_have_unnamed_copies, only_copies},
};

use crate::{Error, Session, omissions, text::Printable};

/// Maximum number of gaps to print for each source.
const SHOWN_MAX: usize = 20;

/// Warns about the gaps in some sources. If there are `patterns`, leaves out unreadable files that they do not select.
pub(crate) fn warn_of_gaps(
    session: &Session,
    manifest: &Manifest,
    sources: &[PlannedSource<'_>],
    patterns: &[PathPattern],
) -> Result<(), Error> {
    for source in &manifest.sources {
        // The database has the records of missing files, also if only their folder is read.
        let is_read = |name: &str| sources.iter().any(|part| part.source.name == name);
        let mut omitted = source.omissions.clone();
        omitted.retain(|one| is_read(&source.name) || is_read(&one.name));
        omissions::warn_of_losses(session, &omitted)?;
    }
    for source in sources.iter().map(|part| part.source) {
        let is_selected = |path: Vec<u8>| {
            let named = [source.name.as_bytes(), b"/", &path].concat();
            let mut patterns = patterns.iter();
            patterns.any(|pattern| pattern.may_select(&path) || pattern.may_select(&named))
        };
        let mut gaps = Gap::all(source)
            .filter(|gap| patterns.is_empty() || gap.unreadable_path().is_none_or(is_selected));
        let incomplete = format!("the snapshot of {} is incomplete", Printable(&source.name));
        for gap in gaps.by_ref().take(SHOWN_MAX) {
            let warning = Printable(gap.warning);
            session.warn("incomplete-snapshot", format!("{incomplete}: {warning}"))?;
        }
        if gaps.next().is_some() {
            let text = format!("{incomplete}: `souverain show` lists more of what it lacks");
            session.warn("incomplete-snapshot", text)?;
        }
    }
    Ok(())
}

/// Fails if replacing the targets would delete a file that the export could not read.
pub(super) fn refuse_only_copies(planned: &[PlannedSource<'_>]) -> Result<(), Error> {
    let mut found =
        (planned.iter()).flat_map(|part| only_copies(part.source, Path::new(&part.target)));
    let Some(first) = found.next() else {
        return refuse_unnamed_copies(planned);
    };
    let others = match found.count() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    let first = Printable(&first.to_string_lossy()).to_string();
    let message = format!(
        "`--replace` would delete {first}{others}, which the snapshot lacks: the export could not read it"
    );
    Err(Error::failed(message).with_hint(
        "nothing was changed; move such files out of the target, or keep them with `souverain import --merge`; \
         `souverain show` lists them",
    ))
}

fn refuse_unnamed_copies(planned: &[PlannedSource<'_>]) -> Result<(), Error> {
    let is_unsafe =
        |part: &&PlannedSource<'_>| may_have_unnamed_copies(part.source, Path::new(&part.target));
    let Some(part) = planned.iter().find(is_unsafe) else {
        return Ok(());
    };
    let message = format!(
        "`--replace` may delete files that the snapshot lacks: the export of {} could not read more files than it names",
        Printable(&part.source.name)
    );
    Err(Error::failed(message).with_hint(
        "nothing was changed; restore into a new directory, or use `souverain import --merge`",
    ))
}
