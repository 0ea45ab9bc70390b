//! `souverain anonymize`: makes a snapshot in which rules have replaced the personal data.

use operations::{
    Error,
    anonymize::{self, Event, Options},
};
use serde_json::json;
use serve::hosted;

use super::export::print_dialect;
use crate::context::Context;

/// Make a snapshot of a database with its personal data masked, and print its CID
///
/// Every column needs a rule: start with --draft, and check the result. The command searches the copy for the identifiers of
/// the original, and makes no snapshot if it finds one (exit code 3). docs/anonymize.md describes the rules.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain anonymize postgres://backup@db/shop --draft > rules.toml\n  \
    souverain anonymize postgres://backup@db/shop --rules rules.toml --report risk.html\n  \
    souverain anonymize nightly --rules rules.toml --tenant tenant_id=42 --ephemeral --to age1…")]
#[group(skip)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) options: Options,
    /// Let the tenant of this hosted home have all rows of a database that other tenants use too
    #[arg(long)]
    pub(super) whole_database: bool,
}

impl Args {
    pub(crate) fn run(mut self, context: &Context) -> Result<(), Error> {
        let ui = &context.ui;
        let print = &mut |event: Event<'_>| match event {
            Event::Dialect(found) => print_dialect(context, found),
            Event::Masked(report) => match &report.cid {
                Some(cid) => ui.print_result("anonymized", report, cid),
                None => ui.print_result("dry_run", report, report.to_text().trim_end()),
            },
            _ => Ok(()),
        };
        if !self.options.draft {
            if !self.whole_database {
                let sources = std::slice::from_ref(&self.options.input);
                hosted::admit_export(context, sources, &self.options.rows)?;
            }
            self.options.rows.whole_database = true;
            return anonymize::run(context, &self.options, print).map(drop);
        }
        let rules = anonymize::draft(context, &self.options, print)?;
        ui.print_result("draft", &json!({ "rules": rules }), rules.trim_end())
    }
}
