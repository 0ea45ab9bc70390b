//! `souverain export --draft`: prints the map for the exports of tenants.

use std::{
    ffi::OsString,
    fs::{self, File},
    io,
    os::{fd::AsFd, unix::fs::MetadataExt},
    path::Path,
};

use connectors::SourceOptions;
use operations::{Error, text::Printable};
use serde::Serialize;

use super::tenant::TenantOptions;
use crate::context::Context;

#[derive(Serialize)]
struct Draft<'a> {
    map: &'a str,
}

impl TenantOptions {
    pub(super) fn print_draft(
        &self,
        context: &Context,
        given: &[OsString],
        options: &SourceOptions,
    ) -> Result<(), Error> {
        if let Some(path) = self.rows.map_file() {
            check_map_file(context, path)?;
        }
        let draft = self.with_database(context, given, options, |database, _| {
            let (request, file) = self.request(context, &*database, options)?;
            let _bar = context.step("reading");
            Ok(privacy::tenant::draft(
                database,
                request,
                file.as_deref(),
                &context.progress,
            )?)
        })?;
        let (ui, map) = (&context.ui, &draft.text);
        (draft.cautions.iter()).try_for_each(|text| ui.caution(Printable(text)))?;
        ui.print_result("draft", &Draft { map }, map.trim_end())
    }
}

/// Refuses to print into the given map: the shell has emptied it, and the draft would lack its decisions.
fn check_map_file(context: &Context, path: &Path) -> Result<(), Error> {
    let Some(map) = fs::metadata(path).ok().filter(fs::Metadata::is_file) else {
        return Ok(());
    };
    let output = io::stdout().as_fd().try_clone_to_owned();
    let output = output.and_then(|output| File::from(output).metadata());
    let name = path.display();
    if output.is_ok_and(|output| (output.dev(), output.ino()) == (map.dev(), map.ino())) {
        let error = match map.len() {
            0 => format!(
                "cannot keep the entries of {name}: the shell has emptied it for the output"
            ),
            _ => format!("cannot add the draft to {name}: it would have its keys twice"),
        };
        return Err(Error::usage(error)
            .with_hint("print the draft to another file, or leave out `--map` for a new map"));
    }
    match map.len() {
        0 => (context.ui).caution(format!(
            "{name} is empty, so the draft keeps no entry of it"
        )),
        _ => Ok(()),
    }
}
