//! Lines of `souverain status` about the copies that this node holds for others.

use holders::holding::{Account, Attempt};
use jiff::{Timestamp, tz::TimeZone};
use operations::{Error, text::local_time};
use serde::Serialize;
use snapshot::home::Home;

use crate::{commands::peer::hold::JsonHold, context::Context};

#[derive(Serialize)]
struct JsonHeld {
    owner: String,
    peer: String,
    ok: bool,
    #[serde(flatten)]
    hold: JsonHold,
    /// Attempt to release a copy too early.
    attempt: Option<Attempt>,
    over_quota_since: Option<Timestamp>,
    /// True if the owner has forgotten the snapshots of all its copies.
    all_forgotten: bool,
}

/// Account whose owner is unknown.
#[derive(Serialize)]
struct JsonUnreadable {
    ok: bool,
    damage: String,
}

/// Prints one line for each owner. Returns the error for the first damaged or frozen account.
pub(super) fn print(context: &Context, home: &Home) -> Result<Option<Error>, Error> {
    let mut problem = None;
    for account in Account::list(home.path())? {
        let ledger = account.ledger().unwrap_or_default();
        let (hold, damage) = JsonHold::of(&account);
        let held = JsonHeld {
            owner: account.label(),
            peer: account.terms.owner.peer.to_string(),
            ok: ledger.attempt.is_none() && damage.is_none(),
            hold,
            attempt: ledger.attempt,
            over_quota_since: ledger.over_quota_since,
            all_forgotten: account.is_all_forgotten(home.path()).unwrap_or(false),
        };
        problem = problem.or(damage);
        let owner = &held.owner;
        let mut text = format!("for {owner}: {}", held.hold);
        if let Some(Attempt { time, root }) = &held.attempt {
            let time = local_time(*time, &TimeZone::system());
            text.push_str(&format!(
                "  FROZEN: attempt to release {root} too early, at {time}"
            ));
            problem.get_or_insert_with(|| {
                Error::failed(format!("{owner} tried to release a copy before its minimum time"))
                    .with_hint(format!(
                        "all its copies stay; ask its owner whether the node was taken over, and if it is safe, run `souverain peer unfreeze {owner}`"
                    ))
            });
        }
        if let Some(time) = held.over_quota_since {
            let time = local_time(time, &TimeZone::system());
            text.push_str(&format!(
                "\n  refuses copies for lack of quota since {time}"
            ));
        }
        if held.all_forgotten {
            text.push_str(&format!(
                "\n  WARNING: {owner} has forgotten all of these snapshots and sent no newer one; ask whether the node was taken over"
            ));
        }
        context.ui.print_result("held", &held, text)?;
    }
    for error in Account::unreadable(home.path())? {
        let error = Error::from(error);
        let json = JsonUnreadable {
            ok: false,
            damage: error.to_string(),
        };
        let text = format!("for an unknown owner: DAMAGED: {error}");
        context.ui.print_result("held_unreadable", &json, text)?;
        problem.get_or_insert(error);
    }
    Ok(problem)
}
