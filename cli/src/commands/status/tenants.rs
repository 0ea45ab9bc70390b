//! Prints the states of the hosted tenants: their numbers, and one line for each cause.

use operations::{
    Error,
    status::{StateCopy, TenantDisk, Tenants},
    text::{Printable, Size},
};

use crate::{context::Context, output::ShortList};

pub(super) fn print(context: &Context, all: &Tenants<'_>) -> Result<(), Error> {
    let ui = &context.ui;
    let oldest = all.each.iter().filter_map(|one| one.current).min();
    let current = oldest.map(|time| format!("; the oldest copy is current as of {time}"));
    ui.print_result(
        "tenants",
        all,
        format!("{}{}", all.summary, current.unwrap_or_default()),
    )?;
    for problem in &all.problems {
        let mut text = problem.text.replace('\n', "; ");
        // The error has the hint of only one cause.
        if all.problems.len() > 1 && !problem.hint.is_empty() {
            text = format!("{text}; {}", problem.hint.replace('\n', "; "));
        }
        ui.print_result("tenant_problem", problem, format!("  {}", Printable(&text)))?;
    }
    let mut list = ShortList::default();
    for one in all.each.iter().filter(|one| one.is_notable || ui.is_json()) {
        if list.admits(ui) {
            ui.print_result(
                "tenant_status",
                one,
                format!("  {}  {}", one.tenant, Printable(one.text)),
            )?;
        }
    }
    list.finish(ui, "`souverain tenant list`")?;
    let unfetched = all.each.iter().find(|one| one.state == "not_fetched");
    if let Some(hint) = unfetched.and_then(|one| one.hint) {
        ui.note(format!("  {}", Printable(hint)));
    }

    let mut disks = all.disks.iter().filter(|disk| !disk.shared || ui.is_json());
    disks.try_for_each(|disk| print_disk(context, disk))
}

pub(super) fn print_state(context: &Context, copy: &StateCopy) -> Result<(), Error> {
    let mut parts = vec![match (&copy.holder, &copy.copied) {
        (None, _) => "state of the server: no copy; `--copy-to` in a plan makes one".to_owned(),
        (Some(holder), None) => format!("state of the server: no copy at {holder} yet"),
        (Some(holder), Some(time)) => format!("state of the server: copied to {holder} at {time}"),
    }];
    parts.extend(
        copy.problem
            .iter()
            .map(|problem| format!("not up to date: {problem}")),
    );
    if copy.needs_vkey {
        parts.push("its recovery needs the key of `souverain log vkey`".to_owned());
    }
    context
        .ui
        .print_result("server_state", copy, Printable(&parts.join("; ")))
}

pub(in crate::commands) fn print_disk(context: &Context, disk: &TenantDisk) -> Result<(), Error> {
    if operations::shared_state::is_used() {
        return Ok(());
    }
    let free = disk
        .free_bytes
        .map_or("unknown".to_owned(), |bytes| Size(bytes).to_string());
    let text = format!("free space in {}: {free}", Printable(&disk.directory));
    context.ui.print_result("tenant_disk", disk, text)
}
