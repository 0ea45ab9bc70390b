//! `souverain export`: encrypts data into a snapshot.

use operations::{
    Error,
    export::{
        self, DetectedDialect, Event, ExportReport, FileOptions, Options, describe_dialect,
        owner_counts, table_counts,
    },
    run::deliver,
    text::{Printable, Size},
};
use serde::Serialize;
use serde_json::json;
use serve::hosted;

use super::{each_tenant, pin};
use crate::context::Context;

/// Export data into an encrypted snapshot, and print its CID
///
/// A SOURCE is a directory or file, s3://BUCKET/PREFIX, sqlite:PATH, postgres://USER@HOST/DATABASE (with the password in PGPASSWORD, PGPASSFILE or
/// ~/.pgpass), mysql://… or mariadb://… (with the password in ~/.my.cnf or MYSQL_PWD), env:VARIABLE for a URL in a variable, a table as csv:FILE, jsonl:FILE or json:FILE, or - for standard input. Data that earlier exports contain is reused. If an export is interrupted, run the same command
/// again to continue.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain export ~/photos sqlite:shop.sqlite\n  \
    souverain export postgres://backup@db/shop --to age1…\n  \
    souverain export ~/photos --car - | ssh host 'cat > photos.car'\n  \
    souverain export postgres://backup@db/shop --exclude-table 'log_*'\n  \
    souverain export postgres://backup@db/shop --tenant tenant_id=42 --files 'uploads/{tenant_id}/**'\n  \
    souverain export postgres://backup@db/shop --each-tenant tenants.id --tenants /srv/tenants\n  \
    souverain export postgres://backup@db/shop --format json --output shop.json\n  \
    mongodump --archive | souverain export - --stdin-name shop.archive\n  \
    souverain export ~/photos --backend kubo=http://127.0.0.1:5001")]
// A file can also take all rows of a snapshot. `Options::check` refuses `--from` alone.
#[command(mut_arg("from", |arg| arg.requires(clap::builder::Resettable::Reset)))]
#[group(skip)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) options: Options,
    #[command(flatten)]
    pub(super) file: FileOptions,
    /// Let the tenant of this hosted home have all rows of a database that other tenants use too
    #[arg(long, help_heading = "One tenant")]
    pub(super) whole_database: bool,
}

#[derive(Serialize)]
struct Exported {
    cid: Option<String>,
    bytes: u64,
    bytes_read: u64,
    bytes_written: u64,
    segments: u64,
    segments_reused: u64,
    streams: u64,
    rows: u64,
    seconds: f64,
}

#[derive(Serialize)]
struct JsonDialect<'a> {
    path: &'a str,
    separator: char,
    encoding: &'a str,
    header: bool,
    skipped_lines: usize,
}

impl Args {
    pub(crate) fn run(mut self, context: &Context) -> Result<(), Error> {
        // `admit_export` knows which databases are shared, and replaces the stricter guard of the library.
        self.options.tenant.rows.whole_database = true;
        let options = &self.options;
        if self.file.output.is_some() {
            return self.write_file(context);
        }
        if options.tenant.draft {
            let map = export::draft(context, options)?;
            return context
                .ui
                .print_result("draft", &json!({ "map": map }), map.trim_end());
        }
        if options.tenant.each_tenant.is_some() {
            return deliver::export(context, options, &mut |event| {
                each_tenant::print(context, event)
            });
        }
        if !self.whole_database {
            hosted::admit_export(context, &options.sources, &options.tenant.rows)?;
        }
        let is_streaming = options
            .car
            .as_ref()
            .is_some_and(|file| file.as_os_str() == "-");
        export::run(context, options, &mut |event| match event {
            // Standard output carries the CAR. Print the CID even with `--quiet`: the user needs it to restore.
            Event::Exported { report, seconds } if is_streaming => {
                if let Some(root) = report.root {
                    context
                        .ui
                        .write_stderr(format!("cid: {root}\n").as_bytes())?;
                }
                context.note(format!("{} in {seconds:.2} s", summarize(report)));
                Ok(())
            }
            event => print(context, event),
        })
        .map(drop)
    }

    fn write_file(&self, context: &Context) -> Result<(), Error> {
        let (options, ui) = (&self.options, &context.ui);
        let is_piped = self.file.is_standard_output() && !options.dry_run;
        if is_piped {
            super::import::standard_output(context, false)?;
        }
        let report = export::to_file(context, options, &self.file, &mut |event| {
            print(context, event)
        })?;
        let (tables, rows, size) = (report.tables, report.rows, Size(report.bytes));
        let summary = format!("tables: {tables}, rows: {rows}, {size}");
        if options.dry_run {
            return ui.print_result("dry_run", &report, format!("would have written {summary}"));
        }
        if !is_piped {
            ui.print_result("exported_file", &report, Printable(&report.path))?;
        }
        context.note(format!("{summary} in {:.2} s", report.seconds));
        Ok(())
    }
}

pub(super) fn print(context: &Context, event: Event<'_>) -> Result<(), Error> {
    let ui = &context.ui;
    match event {
        Event::Dialect(found) => print_dialect(context, found),
        Event::Tables(counts) if ui.is_json() || counts.is_empty() => {
            (counts.iter()).try_for_each(|count| ui.print_object("table", count))
        }
        Event::Tables(counts) => ui.print_raw(table_counts(counts).as_bytes()),
        Event::Owners(counts) if ui.is_json() || counts.is_empty() => counts
            .iter()
            .try_for_each(|count| ui.print_object("owners", count)),
        Event::Owners(counts) => ui.print_raw(owner_counts(counts).as_bytes()),
        Event::Streaming => ui.require_binary_stdout(),
        Event::Exported { report, seconds } => print_report(context, report, seconds),
        Event::Pin(event) => pin::print(context, event, None),
        _ => Ok(()),
    }
}

pub(super) fn print_dialect(
    context: &Context,
    DetectedDialect { path, dialect, .. }: &DetectedDialect,
) -> Result<(), Error> {
    let path = &path.display().to_string();
    if !context.ui.is_json() {
        context.note(format!(
            "{}: {}",
            Printable(path),
            describe_dialect(dialect)
        ));
        return Ok(());
    }
    let object = JsonDialect {
        path,
        separator: dialect.separator,
        encoding: &dialect.encoding,
        header: dialect.header,
        skipped_lines: dialect.skipped.len(),
    };
    context.ui.print_object("dialect", &object)
}

/// Prints the CID of the snapshot or, for a dry run, what it would contain.
fn print_report(context: &Context, report: &ExportReport, seconds: f64) -> Result<(), Error> {
    let exported = Exported {
        cid: report.root.map(|root| root.to_string()),
        bytes: report.bytes,
        bytes_read: report.bytes_read,
        bytes_written: report.bytes_written,
        segments: report.segments,
        segments_reused: report.segments_reused,
        streams: report.streams,
        rows: report.rows,
        seconds,
    };
    let Some(cid) = &exported.cid else {
        let text = format!("would have {}", summarize(report));
        return context.ui.print_result("dry_run", &exported, text);
    };
    context.ui.print_result("exported", &exported, cid)?;
    context.note(format!("{} in {seconds:.2} s", summarize(report)));
    Ok(())
}

fn summarize(report: &ExportReport) -> String {
    format!(
        "read {}, written {}, {} segments of which {} reused",
        Size(report.bytes_read),
        Size(report.bytes_written),
        report.segments,
        report.segments_reused
    )
}
