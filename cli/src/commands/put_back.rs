//! `souverain import --put-back` and `--new-ids`: prints the changes of one tenant, and the command that undoes them.

use operations::{
    Error,
    put_back::{self, Event, TableChanges},
    restore::Options,
    text::{Printable, shell_quoted},
};
use serde::Serialize;

use crate::context::Context;

#[derive(Serialize)]
struct Undo<'a> {
    cid: String,
    command: &'a str,
}

#[derive(Serialize)]
struct Summary<'a> {
    tenant: &'a str,
    inserted: u64,
    changed: u64,
    deleted: u64,
    dry_run: bool,
}

pub(super) fn run(context: &Context, options: &Options) -> Result<(), Error> {
    let report = put_back::run(context, options, &mut |event| print_event(context, event))?;
    let is_dry_run = options.settings.dry_run;
    let counts = |[inserted, changed, deleted]: [u64; 3]| match is_dry_run {
        true => format!("would insert {inserted}, change {changed}, delete {deleted}"),
        false => format!("inserted {inserted}, changed {changed}, deleted {deleted}"),
    };
    let numbers = |table: &TableChanges| [table.inserted, table.changed, table.deleted];
    for table in &report.tables {
        let text = format!("{}: {}", Printable(&table.table), counts(numbers(table)));
        context.ui.print_result("tenant_table", table, text)?;
    }
    let sums = [0, 1, 2].map(|kind| report.tables.iter().map(|t| numbers(t)[kind]).sum());
    let summary = Summary {
        tenant: &report.tenant,
        inserted: sums[0],
        changed: sums[1],
        deleted: sums[2],
        dry_run: is_dry_run,
    };
    let outcome = match report.tables.is_empty() {
        true => "no row differs from the snapshot".to_owned(),
        false => counts(sums),
    };
    let text = format!("tenant {}: {outcome}", Printable(&report.tenant));
    context.ui.print_result("put_back", &summary, text)
}

pub(super) fn print_event(context: &Context, event: Event<'_>) -> Result<(), Error> {
    match event {
        Event::NewKeys(keys) => keys.iter().try_for_each(|key| {
            let text = format!("{}.{}: {} -> {}", key.table, key.column, key.old, key.new);
            context.ui.print_result("new_key", key, Printable(&text))
        }),
        Event::Saved(undo) => {
            let command = undo_command(context, undo)?;
            let object = Undo {
                cid: undo.root.to_string(),
                command: &command,
            };
            let text = format!("to undo: {}", Printable(&command));
            context.ui.print_result("undo", &object, text)
        }
        _ => Ok(()),
    }
}

pub(super) fn undo_command(context: &Context, undo: &put_back::Undo) -> Result<String, Error> {
    let mut command = format!("souverain {}", undo.arguments);
    if !context.is_default_home() {
        let home = context.home()?;
        let home = std::path::absolute(&home).unwrap_or(home);
        command += &format!(" --home {}", shell_quoted(&home.to_string_lossy()));
    }
    Ok(command)
}
