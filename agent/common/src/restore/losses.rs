//! `--allow-loss`: refuses the losses that the user has not named.

use connectors::conversion::Loss;
use tables::{
    convert::{Blueprint, LeftOut},
    values::LossKind,
};

use super::conversion_report::options_for;
use crate::{Error, Session, text::Printable};

/// Value of `--allow-loss` for all unique rules, checks, triggers and policies that are not converted.
pub(super) const RULES: &str = "rules";

/// Loss that stops an import.
pub(super) struct Obstacle<'a> {
    pub(super) loss: &'a Loss,
    /// Type of the column, if it exists in the target.
    pub(super) existing_type: Option<&'a str>,
    pub(super) can_be_allowed: bool,
}

/// Fails if there are obstacles or lost rules, with a warning for each.
pub(super) fn refuse(
    session: &Session,
    obstacles: &[Obstacle<'_>],
    rules: &[LeftOut],
) -> Result<(), Error> {
    for rule in rules {
        session.warn("would-lose", Printable(&rule.to_string()))?;
    }
    if obstacles.is_empty() && rules.is_empty() {
        return Ok(());
    }
    if obstacles.is_empty() {
        let message = "the conversion would lose rules that the source enforces";
        return Err(Error::failed(message).with_hint(format!(
            "add `--allow-loss {RULES}`, and write them again from the saved SQL; the target is unchanged"
        )));
    }

    for Obstacle {
        loss,
        existing_type,
        can_be_allowed,
    } in obstacles
    {
        let mut parts = vec![loss.to_string()];
        parts.extend(existing_type.map(|sql| format!("the column is {sql}")));
        parts.push(if *can_be_allowed {
            format!("with `--allow-loss`, {}", loss.kind.effect())
        } else {
            "the target cannot take such a row".to_owned()
        });
        session.warn("would-lose", Printable(&parts.join("; ")))?;
    }
    let losses = Vec::from_iter(obstacles.iter().map(|obstacle| obstacle.loss));
    let mut names = Vec::from_iter(losses.iter().map(|loss| loss.name()));
    names.dedup();
    let message = format!(
        "the conversion would lose something in {}",
        Printable(&names.join(", "))
    );
    let has = |kind| losses.iter().any(|loss| loss.kind == kind);
    let can_be_allowed = obstacles.iter().all(|obstacle| obstacle.can_be_allowed);
    let remedy = if has(LossKind::MissingTable) {
        "run the same migrations in the target as in the source, import these tables separately with `--merge --stream TABLE`"
    } else if has(LossKind::MissingColumn) {
        "run the same migrations in the target as in the source"
    } else if has(LossKind::WrongType) {
        "change these columns in the target, say what the values mean with `--cast` (see `--dry-run`), or correct these rows in the source"
    } else if !can_be_allowed
        || obstacles
            .iter()
            .any(|obstacle| obstacle.existing_type.is_some())
    {
        "change these columns in the target, or correct these rows in the source"
    } else if losses.iter().all(|loss| loss.kind == LossKind::LeftOut) {
        "make these ordinary columns or tables in the source"
    } else {
        "correct these rows in the source"
    };
    let options = options_for(&losses, rules).filter(|_| can_be_allowed);
    let other = options
        .map(|options| format!(", or add `{options}`"))
        .unwrap_or_default();
    Err(Error::failed(message).with_hint(format!("{remedy}{other}; the target is unchanged")))
}

/// Fails for a value of `--allow-loss` that names nothing in any schema, nor one of its losses.
pub(super) fn refuse_unknown_names(
    names: &[String],
    plans: &[(&Blueprint, &[Loss])],
) -> Result<(), Error> {
    let is_known = |given: &str| {
        plans.iter().any(|(schema, losses)| {
            losses
                .iter()
                .any(|loss| is_named(given, schema, &loss.table, &loss.column))
                || schema.tables.iter().any(|table| {
                    let mut columns = table.columns.iter();
                    columns.any(|column| is_named(given, schema, &table.source_name, &column.name))
                })
        })
    };
    match names.iter().find(|given| !is_known(given)) {
        Some(given) if !plans.is_empty() => {
            let message = format!("`--allow-loss {}` names no column", Printable(given));
            Err(Error::usage(message)
                .with_hint("`--dry-run` lists the columns that would lose something"))
        }
        _ => Ok(()),
    }
}

/// Returns true if a value of `--allow-loss` names a column: alone, with its table, or with its table in the default schema.
/// Without a column, it must name the table.
pub(super) fn is_named(given: &str, schema: &Blueprint, table: &str, column: &str) -> bool {
    let names_table = |name: &str| {
        name == table
            || schema.tables.iter().any(|known| {
                known.source_name == table && known.namespace.is_none() && known.name == name
            })
    };
    let names_column = |name: &str| match name.strip_suffix(column) {
        Some("") => !column.is_empty(),
        Some(before) => {
            before.strip_suffix('.').is_some_and(names_table)
                || (column.is_empty() && names_table(before))
        }
        None => false,
    };
    names_column(given) || given.split(',').any(names_column)
}
