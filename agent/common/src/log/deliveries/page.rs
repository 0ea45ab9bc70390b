//! The periods in words, and as one HTML file that loads nothing and runs nothing.

use std::fmt::Write;

use audit::output::html::{POLICY, STYLE, escape};
use jiff::Timestamp;

use super::{Doubt, Period, Report, State, TimeSource, Total};

/// Maximum number of periods that the overview lists for one tenant.
const PERIODS_MAX: usize = 30;
pub(super) const PAGE_END: &str = "</main>\n</body>\n</html>\n";

#[must_use]
pub fn describe_state(period: &Period) -> String {
    match (period.state, period.count) {
        (State::Confirmed, _) => "delivered and confirmed".to_owned(),
        (State::Unconfirmed, _) if period.doubt.is_some() => "unproven".to_owned(),
        (State::Unconfirmed, _) => "delivered without a receipt".to_owned(),
        (State::Late, _) => "LATE".to_owned(),
        (State::Missing, 1) => "MISSING".to_owned(),
        (State::Missing, count) => format!("MISSING, {count} periods"),
    }
}

/// Says who stands for the time of a delivery.
#[must_use]
pub fn describe_time(period: &Period) -> &'static str {
    match period.time_by {
        _ if period.delivered.is_none() => "",
        TimeSource::Operator => match period.doubt {
            None => "only the operator's word",
            Some(Doubt::DatedEarly) => {
                "only the operator's word, and before a round or cosignature that lacked it"
            }
            Some(Doubt::DatedAhead) => {
                "only the operator's word, and after a round or cosignature that had it"
            }
            Some(Doubt::ShownLate) => {
                "only the operator's word: no round or witness shows it in time"
            }
            Some(Doubt::NotWitnessed) => "only the operator's word, not yet witnessed",
            Some(Doubt::Withdrawn) => "only the operator's word, and no longer in the tenant's log",
        },
        TimeSource::Receipt => "confirmed by the receipt",
        TimeSource::Witness => "confirmed by witnesses",
    }
}

pub(super) fn render(reports: &[Report]) -> String {
    let overview = Total::of(reports).map(|total| overview(&total, reports));
    let single = reports.iter().filter(|report| !report.hosted).map(article);
    let articles: String = overview.into_iter().chain(single).collect();
    page_start("Deliveries") + &articles + PAGE_END
}

/// The title must be escaped.
pub(super) fn page_start(title: &str) -> String {
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n\
         <link rel=\"icon\" href=\"data:,\">\n<title>{title}</title>\n<style>\n{STYLE}</style>\n</head>\n\
         <body>\n<main class=\"report\">\n"
    )
}

/// Returns one table for all tenants of a server.
fn overview(total: &Total, reports: &[Report]) -> String {
    let rows: String = reports
        .iter()
        .filter(|report| report.hosted)
        .map(tenant_row)
        .collect();
    format!(
        "<header class=\"verdict\"><p class=\"kind\">Deliveries</p><h1>{total}</h1></header>\n\
         <section class=\"part\"><header><h2>Tenants</h2><p>worst first, until {} UTC</p></header><div><table>\n\
         <thead><tr><th>Tenant</th><th>Periods</th></tr></thead>\n<tbody>\n{rows}</tbody></table></div></section>\n",
        minute(
            reports
                .iter()
                .filter(|one| one.error.is_none())
                .map(|one| one.until)
                .max()
        ),
    )
}

fn tenant_row(report: &Report) -> String {
    let is_bad = report.error.is_some() || !report.periods.is_empty();
    format!(
        "<tr><th scope=\"row\"><span class=\"st{}\">{}</span></th><td>{}</td></tr>\n",
        if is_bad { " bad" } else { "" },
        escape(report.tenant.as_deref().unwrap_or_default()),
        match &report.error {
            Some(error) => format!("NOT CHECKED: {}", escape(error)),
            None => details(report),
        },
    )
}

fn details(report: &Report) -> String {
    let mut text = format!("<details><summary>{}</summary>", report.counts());
    let newest = report.periods.iter().rev().take(PERIODS_MAX);
    let periods = newest.map(|one| {
        format!(
            "{}, due {}: {}",
            one.plan,
            minute(one.due),
            describe_state(one)
        )
    });
    let more = (report.periods.len() > PERIODS_MAX).then(|| "…".to_owned());
    for line in periods.chain(more).chain(report.remarks()) {
        let _ = write!(text, "<p>{}</p>", escape(&line));
    }
    format!(
        "{text}<p><code>{}</code></p></details>",
        escape(&report.vkey)
    )
}

fn article(report: &Report) -> String {
    let tenant = report.tenant.iter().map(|name| format!(" for {name}"));
    let mut text = format!(
        "<header class=\"verdict\"><p class=\"kind\">Deliveries{}</p><h1>{}</h1></header>\n\
         <section class=\"part\"><header><h2>Log</h2></header><div><p class=\"empty\"><code>{}</code></p>\n",
        escape(&tenant.collect::<String>()),
        report.counts(),
        escape(&report.vkey),
    );
    for remark in report.remarks() {
        let _ = writeln!(text, "<p>{}</p>", escape(&remark));
    }
    let _ = write!(
        text,
        "</div></section>\n<section class=\"part\"><header><h2>Periods</h2><p>until {} UTC</p></header><div><table>\n\
         <thead><tr><th>State</th><th>Plan</th><th>Due</th><th>Delivered</th><th>Time</th><th>Receipt</th></tr></thead>\n<tbody>\n",
        minute(Some(report.until)),
    );
    text.extend(report.periods.iter().map(row));
    text + "</tbody></table></div></section>\n"
}

fn row(period: &Period) -> String {
    let is_bad = matches!(period.state, State::Late | State::Missing);
    let signer = period.received_by.map(|signer| signer.to_string());
    format!(
        "<tr><th scope=\"row\"><span class=\"st{}\">{}</span></th><td>{}</td><td>{}</td>\
         <td title=\"{}\">{}</td><td>{}</td><td>{}<br><code>{}</code></td></tr>\n",
        if is_bad { " bad" } else { "" },
        describe_state(period),
        escape(&period.plan),
        minute(period.due),
        period.cid.as_deref().unwrap_or_default(),
        minute(period.delivered),
        describe_time(period),
        minute(period.received),
        signer.unwrap_or_default(),
    )
}

pub(super) fn minute(time: Option<Timestamp>) -> String {
    time.map_or_else(String::new, |time| time.strftime("%F %R").to_string())
}
