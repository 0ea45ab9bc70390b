//! Compares restored sample data with the original.

use connectors::{files, sqlite};
use operations::Error;

use super::stage::Stage;

/// Checks that a directory equals `data/`: rows, schema, files, modes, times and links.
///
/// Returns a report for people.
pub(super) fn compare_restored(stage: &Stage<'_>, restored: &str) -> Result<String, Error> {
    let source = sqlite::compare::content_hash(&stage.path("data/shop.sqlite"))?;
    let copy = sqlite::compare::content_hash(&stage.path(restored).join("shop.sqlite"))?;
    let differing = files::compare::compare(
        &stage.path("data/files"),
        &stage.path(restored).join("files"),
    )?;
    let report = format!(
        "data/shop.sqlite      {source}\n\
         {restored}/shop.sqlite  {copy}\n\
         data/files and {restored}/files differ in {} places",
        differing.len()
    );
    if source != copy || !differing.is_empty() {
        return Err(Error::unverified(format!(
            "the restored data differs from the original:\n{report}"
        )));
    }
    Ok(report)
}
