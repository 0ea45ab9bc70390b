//! `souverain drill`: restores a snapshot as a test, and signs a statement of the result.

use std::time::Duration;

use operations::{
    Error,
    drill::{
        self, Change, Comparison, Completeness, Drift, Drill, Event, HolderShare, HomePart,
        Options, Report, digest,
        lost_server::{self, Rehearsal},
    },
    text::{Printable, Size},
};
use protocol::note::VerifierKey;
use serde::Serialize;

use crate::context::Context;

/// Restore a snapshot twice as a test, and sign the result
///
/// The drill fetches the snapshot into an empty home, and restores it in a private temporary directory: with this program,
/// and with recover.sh and stock tools. It compares both results with the manifest, names the rows and files that differ in
/// the live source, and runs your checks. It writes to no existing database, and deletes all restored data at the end.
///
/// With --identity, the identity of the home is not used. Differences from the live source do not make the drill fail.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain drill latest -i key.txt\n  \
    souverain drill latest -i key.txt --block home --block 'Big Cloud' --against postgres://me@db/shop\n  \
    souverain drill bafybei… -i key.txt --from /media/copies --check-sql 'SELECT count(*) > 0 FROM orders'\n  \
    souverain drill --server -i key.txt")]
#[command(mut_args = |arg| if arg.get_id() == "snapshot" { arg.required(false).required_unless_present("server").default_value_if("server", "true", "latest") } else { arg })]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) options: Options,
    /// Rehearse the loss of this server instead: recover it from each holder of its state, and sign nothing
    #[arg(long, conflicts_with_all = ["snapshot", "block", "against", "check", "check_sql", "capsule", "as_node", "statement", "every"])]
    server: bool,
    /// Authenticate the state with this key of the server's log, or of its log of rounds [default: with the identity]
    #[arg(long, value_name = "VKEY", conflicts_with = "snapshot")]
    vkey: Option<VerifierKey>,
}

/// The statement, with the numbers that follow from it.
#[derive(Serialize)]
struct JsonDrill<'a> {
    cid: &'a str,
    passed: bool,
    recover_sh_worked: bool,
    recovery_seconds: f64,
    data_age_seconds: Option<u64>,
    percent_complete: f64,
    full_recovery_seconds: Option<f64>,
    fits_30_days: Option<bool>,
    #[serde(flatten)]
    drill: &'a Drill,
    digest: String,
    statement: &'a str,
}

#[derive(Serialize)]
struct JsonDifference<'a> {
    source: &'a str,
    stream: &'a str,
    change: Change,
    name: &'a str,
}

#[derive(Serialize)]
struct JsonNotDue<'a> {
    last_cid: &'a str,
    last_began: &'a str,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        if self.server || lost_server::is_meant(context, &self.options) {
            return lost_server::run(context, &self.options, self.vkey.as_ref(), &mut |one| {
                print_rehearsal(context, one)
            });
        }
        drill::run(context, &self.options, &mut |event| print(context, event))
    }
}

pub(super) fn print(context: &Context, event: Event<'_>) -> Result<(), Error> {
    match event {
        Event::NotDue(last) => print_not_due(context, last),
        Event::Drilled(report) => print_report(context, report),
        _ => Ok(()),
    }
}

fn print_rehearsal(context: &Context, one: &Rehearsal) -> Result<(), Error> {
    let text = format!(
        "{}  recovered the server in {:.1} s, as it was at {}\n  tenants: {}  subscribers: {}  plans: {}  deliveries fetched: {}",
        Printable(&one.holder),
        one.recovery_seconds,
        one.copied,
        one.tenants,
        one.subscribers,
        one.plans,
        one.fetched
    );
    context.ui.print_result("server_drill", one, text)
}

/// Prints the result. If no file has the statement, prints the statement too.
fn print_report(context: &Context, report: &Report) -> Result<(), Error> {
    let Report {
        drill,
        live,
        statement: note,
        file,
        ..
    } = report;
    let mut lines = describe(context, drill);
    for report in live {
        for stream in report.streams.iter().flatten() {
            let mut name = format!("{}/{}", report.source, stream.stream);
            name = format!("{}: {}", Printable(&name), drift(&stream.counts));
            lines.push(line("since then", name));
            for (change, name) in &stream.named {
                let sign = match change {
                    Change::Changed => '~',
                    Change::OnlySnapshot => '-',
                    Change::OnlyLive => '+',
                };
                lines.push(line("", format!("{sign} {}", Printable(name))));
                if context.ui.is_json() {
                    let (source, stream, change) = (&*report.source, &*stream.stream, *change);
                    let difference = JsonDifference {
                        source,
                        stream,
                        change,
                        name,
                    };
                    context.ui.print_object("drill_difference", &difference)?;
                }
            }
        }
    }
    lines.push(match file {
        Some(file) => line("statement", file.display()),
        None => format!("\n{}", note.trim_end()),
    });
    context
        .ui
        .print_result("drill", &json(drill, note), lines.join("\n"))
}

fn print_not_due(context: &Context, last: &Drill) -> Result<(), Error> {
    let (last_cid, last_began) = (&*last.root, &*last.began);
    let text = format!("no drill is due: {last_cid} passed one at {last_began}");
    let result = JsonNotDue {
        last_cid,
        last_began,
    };
    context.ui.print_result("drill_not_due", &result, text)
}

/// Prints the content of a statement with a valid signature.
pub(super) fn print_statement(context: &Context, drill: &Drill, note: &str) -> Result<(), Error> {
    let mut lines = describe(context, drill);
    let signer = context.label(&drill.signer);
    let signed = format!("{signer} at {}", Printable(&drill.ended));
    lines.insert(1, line("signed by", signed));
    context
        .ui
        .print_result("drill", &json(drill, note), lines.join("\n"))
}

fn json<'a>(drill: &'a Drill, statement: &'a str) -> JsonDrill<'a> {
    JsonDrill {
        cid: &drill.root,
        passed: drill.passed(),
        recover_sh_worked: drill.recover_sh_worked(),
        recovery_seconds: drill.recovery_time().as_secs_f64(),
        data_age_seconds: drill.data_age().map(|age| age.as_secs()),
        percent_complete: drill.completeness.percent(),
        full_recovery_seconds: drill.full_recovery_time().map(|time| time.as_secs_f64()),
        fits_30_days: drill.fits_30_days(),
        drill,
        digest: digest(statement.as_bytes()).to_string(),
        statement,
    }
}

/// Returns the lines that describe a statement.
fn describe(context: &Context, drill: &Drill) -> Vec<String> {
    let verdict = if drill.passed() { "passed" } else { "failed" };
    let mut lines = vec![format!("{}  drill {verdict}", Printable(&drill.root))];
    let mut add = |label: &str, text: String| {
        lines.extend((!text.is_empty()).then(|| line(label, Printable(&text))));
    };
    add("failed", list(drill.failed_phases()));
    add("blocked", drill.blocked.join(", "));
    for share in &drill.holders {
        add(
            "fetched",
            fetched(context, share, drill.is_only_from_home()),
        );
    }
    let parts = drill.from_home.iter().map(|part| match part {
        HomePart::Identity => "identity",
        HomePart::Capsule => "capsule",
        HomePart::NodeKey => "node key",
    });
    add("from the home", list(parts));
    add("restriction", drill.restriction.to_string());
    add("connections", drill.connections.join(", "));
    for source in &drill.sources {
        let (own, stock) = (comparison(source.restored), comparison(source.recovered));
        let live = source
            .live
            .as_ref()
            .map_or("not compared".to_owned(), drift);
        add(
            "source",
            format!(
                "{}: restore {own}; recover.sh {stock}; live {live}",
                source.name
            ),
        );
    }
    if drill.recover_sh_worked() && !drill.age_opened_capsule {
        add(
            "note",
            "this program decrypted the capsule for recover.sh".to_owned(),
        );
    }
    if !drill.checks.is_empty() {
        let passed = drill.checks.iter().filter(|ok| **ok).count();
        add(
            "checks",
            format!("{passed} of {} passed", drill.checks.len()),
        );
    }
    if drill.rows_erased_again > 0 {
        add("erased again", format!("{} rows", drill.rows_erased_again));
    }
    if let Some((age, created)) = drill.data_age().zip(drill.created.as_ref()) {
        add(
            "age of data",
            format!("{}, exported at {created}", time(age)),
        );
        add("completeness", completeness(&drill.completeness));
    }
    let phases = drill.phases.iter();
    let phases =
        phases.map(|one| format!("{} {}", one.phase, time(Duration::from_millis(one.time_ms))));
    add("phases", list(phases));
    if let Some((full, fits)) = drill.full_recovery_time().zip(drill.fits_30_days()) {
        add(
            "recovery time",
            format!("{} for {}", time(drill.recovery_time()), Size(drill.bytes)),
        );
        let fits = if fits { "fits" } else { "does not fit" };
        let size = Size(drill.full_bytes);
        add(
            "full recovery",
            format!(
                "{} for {size} at this rate: {fits} into 30 days",
                time(full)
            ),
        );
    }
    lines
}

fn line(label: &str, text: impl std::fmt::Display) -> String {
    format!("{label:<14} {text}")
}

fn list(items: impl Iterator<Item: ToString>) -> String {
    items
        .map(|item| item.to_string())
        .collect::<Vec<_>>()
        .join(", ")
}

fn fetched(context: &Context, share: &HolderShare, is_only_home: bool) -> String {
    let mut text = format!(
        "{} from {}",
        Size(share.bytes),
        context.label(&share.holder)
    );
    if let Some(place) = &share.place {
        text += &format!(" in {place}");
    }
    if let Some((cost, price)) = share.cost.as_ref().zip(share.price_per_gb.as_ref()) {
        let currency = share.currency.as_ref().map(|name| format!(" {name}"));
        text += &format!(
            ", for {cost}{} at {price} per GB",
            currency.unwrap_or_default()
        );
    }
    if is_only_home {
        text += "; no copy outside the home was tested";
    }
    text
}

fn comparison(counts: Option<Comparison>) -> String {
    match counts {
        None => "has no result".to_owned(),
        Some(counts) if counts.different > 0 => format!("differs in {} streams", counts.different),
        Some(counts) if counts.similar > 0 => "has equal data".to_owned(),
        Some(_) => "is equal".to_owned(),
    }
}

fn drift(drift: &Drift) -> String {
    let counts = [
        (drift.changed, "changed"),
        (drift.only_snapshot, "removed"),
        (drift.only_live, "added"),
    ];
    let counts = counts.iter().filter(|(count, _)| *count > 0);
    match drift.is_empty() {
        true => "is equal".to_owned(),
        false => list(counts.map(|(count, what)| format!("{count} {what}"))),
    }
}

fn completeness(counts: &Completeness) -> String {
    // Round down, so that only a complete result shows 100%.
    let percent = (counts.percent() * 10.0).floor() / 10.0;
    let mut text = format!(
        "{percent}%: {} of {} tables, files and directories",
        counts.restored, counts.objects
    );
    for (count, what) in [
        (counts.left_out, "left out with a warning"),
        (counts.warnings, "other warnings"),
        (counts.rules, "rules that leave out data"),
    ] {
        if count > 0 {
            text += &format!("; {what}: {count}");
        }
    }
    text
}

fn time(time: Duration) -> String {
    match time.as_secs_f64() {
        seconds @ ..120.0 => format!("{seconds:.2} s"),
        seconds @ ..7200.0 => format!("{:.0} min", seconds / 60.0),
        seconds @ ..172_800.0 => format!("{:.1} h", seconds / 3600.0),
        seconds => format!("{:.1} days", seconds / 86_400.0),
    }
}
