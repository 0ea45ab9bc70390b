//! The tenants of a log of rounds in words, and as one HTML file.

use std::io::{self, Write};

use audit::output::html::escape;
use delivery::{format::round::LeafOutcome, rounds::audit::EventKind};

use super::{
    AllTenants, Period, Report, ShortVerdict, State, Total, describe_promise,
    page::{PAGE_END, describe_state, describe_time, minute, page_start},
};
use crate::text::Printable;

/// Maximum number of lapses of a promise that get a line each.
const LAPSES_MAX: usize = 5;

impl Report {
    /// Returns the start of the label, after the name if that is disclosed.
    #[must_use]
    pub fn title(&self) -> String {
        let label = self.label.as_deref().unwrap_or_default();
        match &self.tenant {
            Some(name) => format!("{} ({label:.16})", Printable(name)),
            None => format!("{label:.16}"),
        }
    }

    /// Returns a line for each event in the rounds, and for a state that the periods do not show.
    #[must_use]
    pub fn happenings(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(self.events.iter().map(|one| {
            let text = match one.event {
                EventKind::Joined => "enrolled",
                EventKind::Left => "has left the service",
                EventKind::Removed if self.left => "removed",
                EventKind::Removed => "removed by the operator, without a departure",
                EventKind::Returned => "enrolled again after its removal",
                EventKind::Restarted => {
                    "its log restarted from an earlier state, as after a forced restore"
                }
                EventKind::Revoked => "a key of its log was revoked",
                EventKind::PromiseEnded => "a promise ended",
            };
            format!(
                "round {}, {}: {text}",
                one.round,
                one.time.strftime("%FT%RZ")
            )
        }));
        lines.extend(self.short_promises.iter().flat_map(describe_short_promise));
        let state = match self.outcome {
            Some(LeafOutcome::Failed) => Some("its delivery has failed or is overdue"),
            Some(LeafOutcome::Stopped) => {
                Some("it is stopped, so its log can have more than the rounds")
            }
            Some(LeafOutcome::Suspended) => Some("it is suspended"),
            Some(LeafOutcome::NoKey) => Some("it has no key yet"),
            _ => None,
        };
        lines.extend(state.map(|state| format!("the operator says that {state}")));
        if self.promises.is_empty() && !self.left && self.outcome != Some(LeafOutcome::Removed) {
            lines.push("no promise holds".to_owned());
        }
        lines
    }
}

pub(super) fn write(all: &AllTenants, out: &mut impl Write) -> io::Result<()> {
    let title = format!(
        "Deliveries of {}",
        escape(&Printable(all.title()).to_string())
    );
    write!(
        out,
        "{}<header class=\"verdict\"><p class=\"kind\">{title}</p><h1>{}Periods of {}</h1></header>\n\
         <section class=\"part\"><header><h2>Rounds</h2></header><div><p class=\"empty\"><code>{}</code></p>\n{}</div></section>\n\
         <section class=\"part\"><header><h2>Limits</h2></header><div class=\"changes\">{}</div></section>\n\
         <section class=\"part\"><header><h2>Tenants</h2><p>worst first, times in UTC</p></header><div><table>\n\
         <thead><tr><th>Tenant</th><th>Periods</th></tr></thead>\n<tbody>\n",
        page_start(&title),
        if all.unaccounted.is_empty() {
            ""
        } else {
            "INCOMPLETE. "
        },
        Total::of(&all.tenants).unwrap_or_default(),
        escape(&all.vkey),
        paragraphs(all.remarks()),
        paragraphs(all.limits()),
    )?;
    for tenant in &all.tenants {
        let periods = all.periods(tenant);
        let promises = tenant.promises.iter().map(describe_promise);
        writeln!(
            out,
            "<tr><th scope=\"row\"><span class=\"st{}\">{}</span></th>\
             <td><details><summary>{}</summary>{}<p><code>{}</code></p></details>{}</td></tr>",
            if tenant.periods.is_empty()
                && tenant.lapses() == 0
                && !tenant.is_removed_without_leaving()
            {
                ""
            } else {
                " bad"
            },
            escape(&tenant.title()),
            tenant.counts(),
            paragraphs(
                periods
                    .chunk_by(are_alike)
                    .map(describe_run)
                    .chain(promises)
            ),
            tenant.label.as_deref().unwrap_or_default(),
            paragraphs(tenant.happenings()),
        )?;
    }
    write!(out, "</tbody></table></div></section>\n{PAGE_END}")
}

fn describe_short_promise(verdict: &ShortVerdict) -> Vec<String> {
    let ShortVerdict {
        max_age_s,
        weakest_age_s,
        since,
        current,
        lapses,
        ..
    } = verdict;
    let plan = Printable(&verdict.plan);
    let verb = if verdict.holds {
        "promises"
    } else {
        "promised"
    };
    let mut lines = vec![format!(
        "{plan} {verb} a copy at most {max_age_s} seconds old, from {since}; current as of {current}"
    )];
    if weakest_age_s > max_age_s {
        lines.push(format!(
            "{plan}: at times, the promise was {weakest_age_s} seconds"
        ));
    }
    let hidden = lapses.len().saturating_sub(LAPSES_MAX);
    if hidden > 0 {
        lines.push(format!("{plan}: `--json` has earlier lapses ({hidden})"));
    }
    lines.extend(lapses[hidden..].iter().map(|one| {
        let state = if one.unproven { "unproven" } else { "TOO OLD" };
        format!("{plan}: {state} from {} to {}", one.from, one.until)
    }));
    lines
}

/// Returns true if two periods can share a line. A late or missing one has its own.
fn are_alike(one: &Period, next: &Period) -> bool {
    matches!(one.state, State::Confirmed | State::Unconfirmed)
        && (&one.plan, one.state, one.time_by, one.doubt)
            == (&next.plan, next.state, next.time_by, next.doubt)
}

fn describe_run(run: &[Period]) -> String {
    let first = &run[0];
    let plan = Printable(&first.plan);
    let state = describe_state(first);
    let delivered = minute(first.delivered);
    let dates = match (first.state, run) {
        (State::Missing, _) => return format!("{plan}, due {}: {state}", minute(first.due)),
        (State::Late, _) => format!("{delivered}, due {}", minute(first.due)),
        (_, [_, .., last]) => format!(
            "{} periods from {delivered} to {}",
            run.len(),
            minute(last.delivered)
        ),
        _ => delivered,
    };
    format!("{plan}, {dates}: {state}; time: {}", describe_time(first))
}

/// Escapes each line, and marks the text between backticks as code.
fn paragraphs(lines: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut html = String::new();
    for line in lines {
        html += "<p>";
        let tags = [["", ""], ["<code>", "</code>"]].into_iter().cycle();
        for (part, [start, end]) in escape(line.as_ref()).split('`').zip(tags) {
            html.extend([start, part, end]);
        }
        html += "</p>";
    }
    html
}
