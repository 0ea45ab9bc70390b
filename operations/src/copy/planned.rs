//! Finds the holders that must have the deliveries of each plan.
//!
//! Reads only these keys, so that another mistake in a plan hides no missing copy.

use std::path::Path;

use snapshot::name::Name;
use toml_edit::{Document, Item, Value};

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
        let holders = of_plan(plan).into_iter().flatten();
        pairs.extend(holders.map(|holder| (name.to_owned(), holder)));
    }
    Ok(pairs)
}

fn of_plan(plan: &Item) -> Option<Vec<Name>> {
    plan.get("export")?.get("each-tenant")?;
    let values = match plan.get("copy")?.get("to")?.as_value()? {
        Value::Array(values) => values.iter().collect(),
        value => vec![value],
    };
    Some(
        values
            .iter()
            .filter_map(|value| value.as_str()?.parse().ok())
            .collect(),
    )
}
