//! `souverain log deliveries`: prints each period of a promise.

use jiff::Timestamp;
use operations::{
    Error,
    log::deliveries::{
        self, AllTenants, Findings, Options, Period, Report, State, Total, describe_state,
        describe_time,
    },
    text::Printable,
};
use serde::Serialize;

use crate::{context::Context, output::ShortList};

/// Maximum number of late and missing periods to print for each hosted tenant, except in JSON.
const PERIODS_MAX: usize = 3;
/// Number of periods in a log of rounds up to which the text has them all.
const ALL_PERIODS_MAX: u64 = 100;

#[derive(Serialize)]
struct TenantPeriod<'a> {
    tenant: &'a str,
    #[serde(flatten)]
    period: &'a Period,
}

#[derive(Serialize)]
struct LabelledPeriod<'a> {
    tenant: Option<&'a str>,
    label: Option<&'a str>,
    #[serde(flatten)]
    period: &'a Period,
}

#[derive(Serialize)]
struct Rounds<'a> {
    #[serde(flatten)]
    all: &'a AllTenants,
    remarks: &'a [String],
    limits: &'a [&'a str],
}

pub(super) fn run(context: &Context, options: &Options) -> Result<(), Error> {
    let findings = deliveries::examine(context, options)?;
    match &findings {
        Findings::Logs(reports) => print_logs(context, reports)?,
        Findings::Rounds(all) => print_rounds(context, all)?,
    }
    findings.require_kept(options)
}

fn print_logs(context: &Context, reports: &[Report]) -> Result<(), Error> {
    for report in reports.iter().filter(|report| !report.hosted) {
        for period in &report.periods {
            context.ui.print_result("period", period, line(period))?;
        }
        let name = report.tenant.iter().map(|name| format!("{name}: "));
        let text = format!("{}{}", name.collect::<String>(), report.counts());
        context.ui.print_result("deliveries", report, text)?;
        for remark in report.remarks() {
            context.note(Printable(&remark));
        }
    }
    let Some(total) = Total::of(reports) else {
        return Ok(());
    };
    let mut list = ShortList::default();
    for report in reports
        .iter()
        .filter(|report| report.hosted && list.admits(&context.ui))
    {
        print_tenant(context, report)?;
    }
    list.finish(&context.ui, "`--html FILE` or `--json`")?;
    context
        .ui
        .print_result("deliveries_total", &total, &total)?;
    context.note("`--origin NAME` prints all periods of one tenant");
    Ok(())
}

fn print_rounds(context: &Context, all: &AllTenants) -> Result<(), Error> {
    let ui = &context.ui;
    let total = Total::of(&all.tenants).unwrap_or_default();
    let count = total.confirmed + total.unconfirmed + total.late + total.missing;
    let prints_all = ui.is_json() || total.tenants == 1 || count <= ALL_PERIODS_MAX;
    for report in &all.tenants {
        context.stop_if_interrupted()?;
        let mut lines = vec![format!("{}: {}", report.title(), report.counts())];
        lines.extend(report.happenings());
        ui.print_result("deliveries", report, lines.join("\n  "))?;
        let periods = if prints_all {
            &all.periods(report)[..]
        } else {
            &report.periods[report.periods.len().saturating_sub(PERIODS_MAX)..]
        };
        for period in periods {
            let body = LabelledPeriod {
                tenant: report.tenant.as_deref(),
                label: report.label.as_deref(),
                period,
            };
            ui.print_result("period", &body, format!("  {}", line(period)))?;
        }
    }
    let remarks = all.remarks();
    let limits = all.limits();
    let text = format!(
        "Operator: {}\n{}\n{}",
        Printable(all.title()),
        remarks.join("\n"),
        limits.join("\n")
    );
    ui.print_result(
        "rounds",
        &Rounds {
            all,
            remarks: &remarks,
            limits,
        },
        text,
    )?;
    if !prints_all {
        context.note("`--json` and `--html FILE` have all periods; with a bundle, `--origin LABEL` prints those of one tenant");
    }
    ui.print_result("deliveries_total", &total, &total)
}

fn print_tenant(context: &Context, report: &Report) -> Result<(), Error> {
    let ui = &context.ui;
    let tenant = report.tenant.as_deref().unwrap_or_default();
    if let Some(error) = &report.error {
        let body = serde_json::json!({ "tenant": tenant, "error": error });
        return ui.print_result(
            "deliveries_unchecked",
            &body,
            format!("{tenant}: NOT CHECKED: {}", Printable(error)),
        );
    }
    ui.print_result(
        "deliveries",
        report,
        format!("{tenant}: {}", report.counts()),
    )?;
    let first = if ui.is_json() {
        0
    } else {
        report.periods.len().saturating_sub(PERIODS_MAX)
    };
    report.periods[first..].iter().try_for_each(|period| {
        ui.print_result(
            "period",
            &TenantPeriod { tenant, period },
            format!("  {}", line(period)),
        )
    })
}

fn line(period: &Period) -> String {
    let minute = |time: Timestamp| time.strftime("%FT%RZ").to_string();
    let (plan, state) = (Printable(&period.plan), describe_state(period));
    let (due, source) = (period.due.map(minute), describe_time(period));
    match (period.delivered.map(minute), due) {
        (None, due) => format!("{plan}  {}  {state}", due.unwrap_or_default()),
        (Some(time), Some(due)) if period.state == State::Late => {
            format!("{plan}  {time}  {state}, due {due}  time: {source}")
        }
        (Some(time), _) => format!("{plan}  {time}  {state}  time: {source}"),
    }
}
