//! Compares restored sample data with the original.

use operations::{
    Error,
    compare::{database_hash, differing_files},
};

use super::stage::Stage;

/// Checks that a directory equals `data/`: rows, schema, files, modes, times and links.
///
/// Returns a report for people.
pub(super) fn compare_restored(stage: &Stage<'_>, restored: &str) -> Result<String, Error> {
    let source = database_hash(&stage.path("data/shop.sqlite"))?;
    let copy = database_hash(&stage.path(restored).join("shop.sqlite"))?;
    let differing = differing_files(
        &stage.path("data/files"),
        &stage.path(restored).join("files"),
    )?;
    let report = format!(
        "data/shop.sqlite      {source}\n\
         {restored}/shop.sqlite  {copy}\n\
         data/files and {restored}/files differ in {differing} places"
    );
    if source != copy || differing > 0 {
        return Err(Error::unverified(format!(
            "the restored data differs from the original:\n{report}"
        )));
    }
    Ok(report)
}
