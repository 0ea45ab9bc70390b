//! `souverain home file`: does the work of an editor, also for a home in a shared state.

use std::path::PathBuf;

use operations::{Error, ErrorCode, text::Printable};
use serde_json::json;
use serve::admin::files;

use crate::{context::Context, output::is_confirmed};

/// List, print, replace or remove the settings, maps and credentials in a home
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain home file serve.toml > serve.toml\n  \
    souverain home file serve.toml --from serve.toml")]
pub(crate) struct Args {
    /// Path of the file within the home [default: list the files]
    #[arg(value_name = "NAME")]
    name: Option<String>,
    /// Create or replace it with the content of this file
    #[arg(long, value_name = "FILE", requires = "name", group = "change")]
    from: Option<PathBuf>,
    /// Delete it
    #[arg(long, requires = "name", group = "change")]
    remove: bool,
    /// Check the change, and do not make it
    #[arg(long, requires = "change")]
    dry_run: bool,
    /// Do not ask before deleting; required without a terminal
    #[arg(long, requires = "remove")]
    yes: bool,
}

impl Args {
    pub(super) fn run(&self, context: &Context) -> Result<(), Error> {
        let print = |kind, verb: &str, name: &str| {
            context.ui.print_result(
                kind,
                &json!({ "file": name }),
                format!("{verb}{}", Printable(name)),
            )
        };
        let Some(name) = &self.name else {
            return files::list(context)?
                .iter()
                .try_for_each(|name| print("file", "", name));
        };
        if let Some(from) = &self.from {
            files::replace(context, name, from, self.dry_run)?;
        } else if self.remove {
            files::remove(context, name, || self.confirm(context, name))?;
        } else {
            return print_content(context, name);
        }
        match (self.remove, self.dry_run) {
            (false, false) => print("file_written", "wrote ", name),
            (false, true) => print("would_write_file", "would write ", name),
            (true, false) => print("file_removed", "deleted ", name),
            (true, true) => print("would_remove_file", "would delete ", name),
        }
    }

    fn confirm(&self, context: &Context, name: &str) -> Result<bool, Error> {
        let effect = format!("deletes {} for good", Printable(name));
        if self.dry_run || self.yes || is_confirmed(&context.ui, &effect, "remove") {
            return Ok(!self.dry_run);
        }
        Err(Error::failed("not confirmed; nothing was changed")
            .with_code(ErrorCode::NotConfirmed)
            .with_hint(format!("`--yes` {effect}")))
    }
}

fn print_content(context: &Context, name: &str) -> Result<(), Error> {
    let content = files::read(context, name)?;
    if !context.ui.is_json() {
        return context.ui.print_raw(&content);
    }
    let text = str::from_utf8(&content)
        .map_err(|_| Error::usage("the file is no text").with_hint("leave `--json` out"))?;
    context
        .ui
        .print_object("file", &json!({ "file": name, "text": text }))
}
