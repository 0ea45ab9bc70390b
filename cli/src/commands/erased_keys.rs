//! Prints destroyed keys, and the members that have not confirmed an erasure, for `forget`, `prune` and `status`.

use operations::{
    Error,
    erased_keys::{Event, Unconfirmed},
    text::short_cids,
};
use serde::Serialize;

use crate::context::Context;

#[derive(Serialize)]
struct Erased {
    cids: Vec<String>,
}

pub(super) fn print(context: &Context, event: Event<'_>) -> Result<(), Error> {
    match event {
        Event::Destroyed(roots) if context.ui.is_json() => {
            let cids = roots.iter().map(ToString::to_string).collect();
            context.ui.print_object("keys_destroyed", &Erased { cids })
        }
        Event::Destroyed(roots) => {
            for root in roots {
                context.note(format!(
                    "destroyed the keys of {root}: no copy of it can be decrypted any more"
                ));
            }
            Ok(())
        }
        Event::Unconfirmed(member) => print_unconfirmed(context, member),
        _ => Ok(()),
    }
}

pub(super) fn print_unconfirmed(context: &Context, member: &Unconfirmed) -> Result<(), Error> {
    let state = match member.refused {
        true => "REFUSES",
        false => "has not confirmed",
    };
    let (peer, roots) = (context.label(&member.peer), short_cids(&member.cids));
    let text = format!(
        "{peer}  {state} the erasure of {roots}, since {}",
        member.since
    );
    context.ui.print_result("erasure_unconfirmed", member, text)
}
