//! Lines of `souverain status` about the copies that this node holds for others.

use agent::holding::{Account, Attempt};
use jiff::tz::TimeZone;
use serde::Serialize;
use snapshot::home::Home;

use crate::{
    commands::peer::hold::JsonHold, context::Context, errors::CliError, output::local_time,
};

#[derive(Serialize)]
struct JsonHeld {
    owner: String,
    peer: String,
    ok: bool,
    #[serde(flatten)]
    hold: JsonHold,
    /// Attempt to release a copy too early.
    attempt: Option<Attempt>,
}

/// Prints one line for each owner. Returns the error for the first owner who tried to release a copy too early.
pub(super) fn print(context: &Context, home: &Home) -> Result<Option<CliError>, CliError> {
    let mut problem = None;
    for account in Account::list(home.path())? {
        let attempt = account.ledger()?.attempt;
        let held = JsonHeld {
            owner: account.label(),
            peer: account.terms.owner.peer.to_string(),
            ok: attempt.is_none(),
            hold: JsonHold::of(&account)?,
            attempt,
        };
        let owner = &held.owner;
        let mut text = format!("for {owner}: {}", held.hold);
        if let Some(Attempt { time, root }) = &held.attempt {
            let time = local_time(*time, &TimeZone::system());
            text.push_str(&format!(
                "  FROZEN: attempt to release {root} too early, at {time}"
            ));
            problem.get_or_insert_with(|| {
                CliError::failed(format!("{owner} tried to release a copy before its minimum time"))
                    .with_hint(format!(
                        "all its copies stay; ask its owner whether the node was taken over, and if it is safe, run `souverain peer unfreeze {owner}`"
                    ))
            });
        }
        context.ui.print_result("held", &held, text)?;
    }
    Ok(problem)
}
