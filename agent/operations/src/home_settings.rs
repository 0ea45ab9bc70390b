//! Checks a new version of a map or of the audit's settings with the parser that will read it.

use std::path::Path;

use common::Error;
use operator::plan;
use owners::map::Map;
use snapshot::{federation::Federation, places::Places};

/// Fails if the home could not read `text` at `path`. Errors name the file `from`. Accepts all other files.
pub fn check(
    home: &Path,
    path: &Path,
    from: &Path,
    text: impl FnOnce() -> Result<String, Error>,
) -> Result<(), Error> {
    let invalid = |problem: String| Error::usage(format!("{}: {problem}", from.display()));
    if path == home.join(audit::settings::FILE) {
        audit::settings::Settings::parse(&text()?).map_err(invalid)?;
    } else if path == home.join("places.toml") {
        Places::parse(&text()?, &Federation::default()).map_err(invalid)?;
    } else if path.starts_with(home.join("subjects")) || is_map_of_plan(home, path) {
        Map::parse(&text()?, from)?;
    }
    Ok(())
}

fn is_map_of_plan(home: &Path, path: &Path) -> bool {
    // A mistake in the plans must not prevent the repair of another file.
    let plans = plan::read(home).unwrap_or_default();
    plans
        .iter()
        .any(|plan| plan.export.tenant.rows.map_file().as_deref() == Some(path))
}
