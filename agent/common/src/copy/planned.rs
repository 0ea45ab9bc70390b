//! Finds the holders that must have the deliveries of each plan.
//!
//! Reads only these keys, so that another mistake in a plan hides no missing copy.

use std::path::Path;

use snapshot::name::Name;
use toml_edit::Document;

use crate::{Error, ErrorCode, plans_file};

/// Returns pairs of a plan and a holder.
pub(super) fn holders(home: &Path) -> Result<Vec<(String, Name)>, Error> {
    let path = plans_file::path(home);
    // The error of the parser quotes a line, which can have a password.
    let plans = Document::parse(plans_file::text(&path)?).map_err(|_| {
        Error::failed(format!(
            "cannot tell whether copies are missing: {} is not valid TOML",
            path.display()
        ))
        .with_code(ErrorCode::InvalidSettings)
        .with_hint("`souverain plan check` names the mistake")
    })?;
    let mut pairs = Vec::new();
    for (name, plan) in plans.iter() {
        let holders = delivery::state::holders_of_plan(plan).into_iter().flatten();
        pairs.extend(holders.map(|holder| (name.to_owned(), holder)));
    }
    Ok(pairs)
}
