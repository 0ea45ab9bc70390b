//! The periods in words, and as one HTML file that loads nothing and runs nothing.

use std::fmt::Write;

use audit::output::html::{POLICY, STYLE, escape};
use jiff::Timestamp;

use super::{Period, Report, State, TimeSource};

#[must_use]
pub fn describe_state(period: &Period) -> String {
    match (period.state, period.count) {
        (State::Confirmed, _) => "delivered and confirmed".to_owned(),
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
        TimeSource::Operator => "only the operator's word",
        TimeSource::Receipt => "confirmed by the receipt",
        TimeSource::Witness => "confirmed by witnesses",
    }
}

pub(super) fn render(reports: &[Report]) -> String {
    let articles: String = reports.iter().map(article).collect();
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n\
         <link rel=\"icon\" href=\"data:,\">\n<title>Deliveries</title>\n<style>\n{STYLE}</style>\n</head>\n\
         <body>\n<main class=\"report\">\n{articles}</main>\n</body>\n</html>\n"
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

fn minute(time: Option<Timestamp>) -> String {
    time.map_or_else(String::new, |time| time.strftime("%F %R").to_string())
}
