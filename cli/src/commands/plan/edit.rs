//! Changes of `plans.toml`.

use operations::{Error, plan::Planned, text::printable_lines};
use serde_json::json;

use super::hosted;
use crate::context::Context;

/// Writes a new or changed plan, unless this is a dry run, and prints it.
pub(super) fn apply(
    context: &Context,
    planned: &Planned,
    dry_run: bool,
    kind: &str,
) -> Result<(), Error> {
    let (home, name) = (context.home()?, &planned.plan().name);
    hosted::admit(&home, &planned.text)?;
    if !dry_run {
        planned.apply()?;
    }
    planned.warn_of_doubts(context)?;
    hosted::warn(context, &home, [name])?;
    let object =
        json!({ "plan": name, "file": planned.path.display().to_string(), "text": planned.text });
    context
        .ui
        .print_result(kind, &object, printable_lines(planned.text.trim_end()))
}
