//! Prints the dry run of a restore into another engine.

use operations::{Error, restore::ConversionReport, text::Printable};
use serde::Serialize;

use crate::context::Context;

#[derive(Serialize)]
struct InSource<'a, T> {
    source: &'a str,
    #[serde(flatten)]
    item: &'a T,
}

pub(super) fn print(context: &Context, report: &ConversionReport) -> Result<(), Error> {
    let source = &report.source;
    for item in &report.tables {
        let columns =
            (item.columns.iter()).map(|column| format!("{} {}", column.name, column.native_type));
        let text = format!(
            "would create {} ({})",
            item.name,
            Vec::from_iter(columns).join(", ")
        );
        print_item(context, "would_create", &InSource { source, item }, &text)?;
    }
    for item in &report.retyped {
        print_item(
            context,
            "would_retype",
            &InSource { source, item },
            &item.to_string(),
        )?;
    }
    for item in &report.renamed {
        print_item(
            context,
            "would_rename",
            &InSource { source, item },
            &item.to_string(),
        )?;
    }
    for item in &report.left_out {
        let text = format!("would not convert {item}");
        print_item(
            context,
            "would_not_convert",
            &InSource { source, item },
            &text,
        )?;
    }
    print_existing_tables(context, report)?;
    print_meaning(context, report)?;
    for item in &report.losses {
        let option = if item.allowed {
            "as allowed"
        } else {
            "with `--allow-loss`"
        };
        let text = format!("loss in {item}; {option}, {}", item.kind.effect());
        print_item(context, "would_lose", &InSource { source, item }, &text)?;
    }
    report.missing_options().map_or(Ok(()), |options| {
        context.warn("would-lose", format!("the import needs `{options}`"))
    })
}

/// Fails the dry run of an import that would be refused.
pub(super) fn conclude(reports: &[ConversionReport]) -> Result<(), Error> {
    let is_refused = |report: &ConversionReport| {
        !report.refusals.is_empty() || report.missing_options().is_some()
    };
    if reports.iter().any(is_refused) {
        return Err(Error::failed("the import would be refused")
            .with_hint("follow the warnings above, and repeat the dry run"));
    }
    Ok(())
}

fn print_meaning(context: &Context, report: &ConversionReport) -> Result<(), Error> {
    let source = &report.source;
    for item in &report.casts {
        print_item(
            context,
            "would_cast",
            &InSource { source, item },
            &item.to_string(),
        )?;
    }
    for item in &report.changes {
        print_item(
            context,
            "would_change_meaning",
            &InSource { source, item },
            &item.in_full(),
        )?;
    }
    for item in &report.proposals {
        print_item(
            context,
            "proposed_cast",
            &InSource { source, item },
            &item.to_string(),
        )?;
    }
    Ok(())
}

fn print_existing_tables(context: &Context, report: &ConversionReport) -> Result<(), Error> {
    let source = &report.source;
    for item in &report.loaded {
        let columns = item
            .columns
            .iter()
            .map(|column| format!("{} {}", column.name, column.native_type));
        let mut parts = vec![format!(
            "would load {} ({})",
            item.name,
            Vec::from_iter(columns).join(", ")
        )];
        parts.extend(
            (!item.defaults.is_empty())
                .then(|| format!("defaults in {}", item.defaults.join(", "))),
        );
        parts.extend((item.replaced > 0).then(|| format!("rows to delete: {}", item.replaced)));
        print_item(
            context,
            "would_load",
            &InSource { source, item },
            &parts.join("; "),
        )?;
    }
    for item in &report.refusals {
        print_item(
            context,
            "would_refuse",
            &InSource { source, item },
            &format!("would refuse {item}"),
        )?;
    }
    if report.refusals.is_empty() {
        return Ok(());
    }
    context.warn(
        "would-lose",
        "the import fails until these rows or their columns change",
    )
}

fn print_item(
    context: &Context,
    kind: &'static str,
    item: &impl Serialize,
    text: &str,
) -> Result<(), Error> {
    context.ui.print_result(kind, item, Printable(text))
}
