//! Lists the damage that the scrubber has found and could not repair, also in old snapshots and in those of others.

use agent::repair::unrepaired;
use serde::Serialize;
use snapshot::home::Home;

use crate::{context::Context, errors::CliError};

#[derive(Serialize)]
struct JsonDamaged {
    cid: String,
    /// True for a copy that this node holds for a peer.
    held: bool,
}

/// Prints one line for each damaged snapshot, and returns the reason for the exit code 1.
pub(super) fn print(context: &Context, home: &Home) -> Result<Option<CliError>, CliError> {
    let damaged = unrepaired(home.path())?;
    for &(root, held) in &damaged {
        let whose = if held { "  held for a peer" } else { "" };
        let text = format!("{root}{whose}  DAMAGED, and not repaired");
        let cid = root.to_string();
        context
            .ui
            .print_result("damaged", &JsonDamaged { cid, held }, text)?;
    }
    Ok(damaged.first().map(|(root, _)| {
        CliError::failed(format!("the scrubber has found damage in {root}"))
            .with_hint("`souverain verify --all --repair` tries again, and shows errors")
    }))
}
