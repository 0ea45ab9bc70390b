//! `souverain log deliveries`: prints each period of a promise.

use jiff::Timestamp;
use operations::{
    Error,
    log::deliveries::{self, Options, Period, State, describe_state, describe_time},
    text::Printable,
};

use crate::context::Context;

pub(super) fn run(context: &Context, options: &Options) -> Result<(), Error> {
    for report in deliveries::run(context, options)? {
        for period in &report.periods {
            context.ui.print_result("period", period, line(period))?;
        }
        let name = report.tenant.iter().map(|name| format!("{name}: "));
        let text = format!("{}{}", name.collect::<String>(), report.counts());
        context.ui.print_result("deliveries", &report, text)?;
        for remark in report.remarks() {
            context.note(Printable(&remark));
        }
    }
    Ok(())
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
