//! `souverain status`: says whether the last runs and exports worked.

mod copies;
pub(super) mod tenants;

use jiff::Timestamp;
use operations::{
    Error, live_copy,
    status::{self, Event, LastTimes, Problem, Subject, Subscribed},
    text::{Printable, Size, day},
};
use serde::Serialize;
use snapshot::{clock, retention::ClockDoubt};

use super::erased_keys::print_unconfirmed;
use crate::context::Context;

/// Print when each plan and source was last exported, verified and copied
///
/// An export is good if it lacks no data, has a plausible date, and no later verification found damage. The exit code is 1 if the last run of a plan failed,
/// if the newest snapshot or the last verified one is damaged, if the dates of the exports show a wrong clock, or if the last good export of a plan is older than its `max-age` in
/// plans.toml. Without this key, the limit of a plan with a schedule is its interval and two hours. Sources that no plan exports have a line of their own.
///
/// Damage that the scrubber could not repair also gives the exit code 1. Members that have not confirmed an erasure are listed.
///
/// A server also prints the states of its tenants. The exit code is 1 if one has failed, is stopped or is overdue, but not if it is only offline.
///
/// Each subscription has a line. The exit code is 1 if its newest delivery is older than the operator has promised, or if one of its live copies is behind.
///
/// Each copy at a holder has a line too. The exit code is also 1 if a copy or its check failed, or if it has waited for 26 hours.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    options: status::Options,
}

#[derive(Serialize)]
struct JsonStatus<'a> {
    plan: Option<&'a str>,
    sources: &'a [String],
    ok: bool,
    cid: Option<String>,
    exported: Option<&'a str>,
    verified: Option<&'a str>,
    damaged: bool,
    lacks_data: bool,
    /// Reason to think that the clock is or was wrong.
    clock_error: Option<String>,
    copied: Option<&'a str>,
    copied_to: Option<&'a str>,
    ran: Option<&'a str>,
    run_error: Option<&'a str>,
}

#[derive(Serialize)]
struct JsonDisk {
    free_bytes: u64,
}

#[derive(Serialize)]
struct JsonDamaged {
    cid: String,
    /// True for a copy that this node holds for a peer.
    held: bool,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let report = status::run(context, &self.options, &mut |event| print(context, event))?;
        // In text, the lines before have them, and the error has the first.
        if context.ui.is_json() {
            for finding in &report.findings {
                context.ui.print_object("finding", finding)?;
            }
        }

        let free_bytes = report.free_bytes;
        let place = if operations::shared_state::is_used() {
            " for the cache"
        } else {
            ""
        };
        let text = format!("free space{place}: {}", Size(free_bytes));
        context
            .ui
            .print_result("disk", &JsonDisk { free_bytes }, text)?;
        report.problem.map_or(Ok(()), Err)
    }
}

fn print(context: &Context, event: Event<'_>) -> Result<(), Error> {
    match event {
        Event::Subject(subject, problems) => print_subject(context, subject, problems),
        Event::Copy {
            root,
            copy,
            forgotten,
        } => copies::print_copy(context, copy, root, forgotten),
        Event::Subscription(subscription) => print_subscription(context, subscription),
        Event::LiveCopy(copy) => print_live_copy(context, copy),
        Event::Watched(log) => context.ui.print_result("watched", log, log),
        Event::Tenants(all) => tenants::print(context, all),
        Event::StateCopy(copy) => tenants::print_state(context, copy),
        Event::RoundsHeld(reason) => context.ui.print_result(
            "rounds_held",
            &serde_json::json!({ "reason": reason }),
            reason,
        ),
        Event::Witnessed(log) => context.ui.print_result("witnessed", log, log),
        Event::Held(held) => copies::print_held(context, held),
        Event::Unconfirmed(member) => print_unconfirmed(context, member),
        Event::Unreadable(account) => {
            let text = format!("for an unknown owner: DAMAGED: {}", account.damage);
            context.ui.print_result("held_unreadable", account, text)
        }
        Event::Damaged { root, held } => {
            let whose = if held { "  held for a peer" } else { "" };
            let text = format!("{root}{whose}  DAMAGED, and not repaired");
            let cid = root.to_string();
            context
                .ui
                .print_result("damaged", &JsonDamaged { cid, held }, text)
        }
        _ => Ok(()),
    }
}

fn print_subject(
    context: &Context,
    subject: &Subject,
    problems: &[Problem<'_>],
) -> Result<(), Error> {
    let LastTimes {
        export,
        verified,
        copied,
        ..
    } = &subject.last;
    let last_run = subject.last_run.as_ref();
    let status = JsonStatus {
        plan: subject.plan.as_deref(),
        sources: &subject.sources,
        ok: problems.is_empty() && subject.failing_tenants == 0,
        cid: export.as_ref().map(|(root, _)| root.to_string()),
        exported: subject.exported(),
        verified: verified.as_ref().map(|verified| verified.time.as_str()),
        damaged: subject.last.is_damaged(),
        lacks_data: subject.last.newest_lacks_data,
        clock_error: problems.iter().find_map(|problem| match problem {
            Problem::WrongClock(doubt) => Some(doubt.to_string()),
            _ => None,
        }),
        copied: copied.as_ref().map(|copied| copied.time.as_str()),
        copied_to: copied.as_ref().map(|copied| copied.place.as_str()),
        ran: last_run.map(|run| run.time.as_str()),
        run_error: last_run.and_then(|run| run.error.as_deref()),
    };
    let checked = match verified {
        Some(verified) if verified.is_damaged => "found damaged",
        _ => "verified",
    };
    let times = match subject.delivers {
        true => event("delivered", status.exported),
        false => [
            ("exported", status.exported),
            (checked, status.verified),
            ("copied", status.copied),
        ]
        .map(|(name, time)| event(name, time))
        .join("  "),
    };
    let mut text = format!("{}  {times}", subject.name());
    if let Some(place) = status.copied_to {
        text.push_str(&format!(" to {}", Printable(place)));
    }
    if status.lacks_data {
        text.push_str("  the newest snapshot may lack data");
    }
    if let (Some(ClockDoubt::Gap { from, to, .. }), None) =
        (subject.last.doubt, &status.clock_error)
    {
        text.push_str(&format!("  after a gap from {} to {}", day(from), day(to)));
    }
    if problems.is_empty() && subject.failing_tenants > 0 {
        let count = operations::text::tenants(subject.failing_tenants);
        text.push_str(&format!("  PROBLEMS with {count}"));
    }
    for problem in problems {
        text.push_str(&match problem {
            Problem::RunFailed(error) => {
                let error = error.replace('\n', "; ");
                format!("  {}: {}", event("FAILED", status.ran), Printable(&error))
            }
            Problem::Damaged => "  DAMAGED".to_owned(),
            Problem::WrongClock(doubt) => format!("  WRONG CLOCK: {doubt}"),
            Problem::TooOld => "  TOO OLD".to_owned(),
        });
    }
    context.ui.print_result("status", &status, text)
}

fn print_subscription(context: &Context, subscription: &Subscribed) -> Result<(), Error> {
    let since =
        |what, time: Option<Timestamp>| event(what, time.map(|time| time.to_string()).as_deref());
    let short = subscription.short_promises.iter().filter(|one| one.applies);
    let due = subscription
        .promises
        .iter()
        .map(|promise| promise.due)
        .chain(short.map(|one| one.due))
        .min();
    let state = match due {
        _ if subscription.pending => "NOT CONFIRMED".to_owned(),
        Some(due) if due < clock::now() => format!("OVERDUE since {}", due.strftime("%FT%RZ")),
        _ if subscription.forked => "FORKED LOG".to_owned(),
        _ if !subscription.ok => "NEEDS ATTENTION".to_owned(),
        Some(due) => format!("next one due by {}", due.strftime("%FT%RZ")),
        None if subscription.left => "has left".to_owned(),
        None => "no promise".to_owned(),
    };
    let contact = if subscription.mirrors.is_empty() {
        "synced"
    } else {
        "reached the server"
    };
    let mut parts = vec![
        format!(
            "deliveries for {} ({})",
            subscription.tenant, subscription.fingerprint
        ),
        since("received", subscription.received),
        since(contact, subscription.checked),
        state,
    ];
    let skipped = subscription.skipped.iter();
    parts.extend(skipped.map(|plan| format!("LACKS the newest of {}", Printable(plan))));
    let current = subscription.short_promises.iter().map(|one| one.current);
    parts.extend(
        current
            .min()
            .flatten()
            .map(|time| format!("current as of {time}")),
    );
    let error = subscription.error.iter().filter(|_| !subscription.pending);
    parts.extend(error.map(|error| format!("last attempt: {}", Printable(error))));
    context
        .ui
        .print_result("subscription", subscription, parts.join("  "))
}

fn print_live_copy(context: &Context, copy: &live_copy::Health) -> Result<(), Error> {
    let mut parts = vec![copy.name()];
    parts.extend(copy.plan.clone());
    parts.push(copy.cid.as_deref().unwrap_or("no delivery yet").to_owned());
    parts.extend(
        copy.problem
            .iter()
            .map(|problem| format!("NEEDS ATTENTION: {}", problem.what)),
    );
    context
        .ui
        .print_result("live_copy_status", copy, Printable(&parts.join("  ")))
}

/// Returns a text such as `verified 5 hours ago` or `never copied`.
fn event(event: &str, time: Option<&str>) -> String {
    let Some(time) = time else {
        return format!("never {event}");
    };
    let Ok(then) = time.parse::<Timestamp>() else {
        return format!("{event} {}", Printable(time));
    };
    if clock::is_ahead(then, clock::now()) {
        return format!("{event} in the future ({})", day(then));
    }
    let minutes = clock::now().duration_since(then).as_mins();
    let (count, unit) = match minutes {
        ..1 => return format!("{event} just now"),
        1..120 => (minutes, "minutes"),
        120..2880 => (minutes / 60, "hours"),
        _ => (minutes / 1440, "days"),
    };
    match count {
        1 => format!("{event} 1 minute ago"),
        _ => format!("{event} {count} {unit} ago"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_have_an_age() {
        let ago = |minutes: i64| {
            let time = clock::now() - jiff::SignedDuration::from_mins(minutes);
            event("exported", Some(&time.to_string()))
        };
        for (minutes, expected) in [
            (-5, "exported just now"),
            (0, "exported just now"),
            (1, "exported 1 minute ago"),
            (119, "exported 119 minutes ago"),
            (1560, "exported 26 hours ago"),
            (2880, "exported 2 days ago"),
        ] {
            assert_eq!(ago(minutes), expected);
        }
        assert!(ago(-1440).starts_with("exported in the future (2"));
        assert_eq!(event("copied", None), "never copied");
    }
}
