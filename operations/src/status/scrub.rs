//! Lists damaged snapshots that a holder could repair, and those that the scrubber could not: also old ones and those of others.

use holders::{copies::Settings, repair::unrepaired};
use operations::Error;
use serde::Serialize;
use snapshot::{catalog, home::Home};

use crate::context::Context;

#[derive(Serialize)]
struct JsonDamaged {
    cid: String,
    /// True for a copy that this node holds for a peer.
    held: bool,
}

/// Prints one line for each damaged snapshot, and returns the reason for the exit code 1.
pub(super) fn print(context: &Context, home: &Home) -> Result<Option<Error>, Error> {
    let mut damaged = unrepaired(home.path())?;
    if !Settings::names(home.path())?.is_empty() {
        let listed = catalog::listed(&context.open_store_to_read("status")?)?;
        damaged.extend(
            listed
                .iter()
                .filter(|one| one.is_damaged)
                .map(|one| (one.root, false)),
        );
        damaged.sort();
        damaged.dedup();
    }
    for &(root, held) in &damaged {
        let whose = if held { "  held for a peer" } else { "" };
        let text = format!("{root}{whose}  DAMAGED, and not repaired");
        let cid = root.to_string();
        context
            .ui
            .print_result("damaged", &JsonDamaged { cid, held }, text)?;
    }
    Ok(damaged.first().map(|(root, _)| {
        Error::failed(format!("{root} is damaged"))
            .with_hint("`souverain verify --all --repair` fetches the damaged blocks from holders, and shows errors")
    }))
}
