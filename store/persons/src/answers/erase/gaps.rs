//! Reasons for which a request for an erasure stays open.

use std::{collections::BTreeSet, fmt::Display, path::Path};

use tables::schema::{Schema, Statement};

use super::versions::Shown;
use crate::{
    StoredMap,
    finding::{found::Found, search::Search},
};
use owners::Problem;

pub(super) const AGAIN: &str = "erase the person again";
/// Maximum number of rows that one hint names.
const NAMED_ROWS_MAX: usize = 10;
const CLOSE: &str = "`souverain subject requests close ID`";

/// Returns the reasons that the rows of one database give. `unsearched` are the tables that earlier erasures did not search.
pub(super) fn of_rows(
    stored: &StoredMap,
    search: &Search<'_>,
    found: &Found,
    unsearched: &BTreeSet<String>,
) -> Vec<Problem> {
    let mut gaps = search.unsearched(AGAIN);
    for table in found.tables(&search.schema, found.leftovers.iter()) {
        let rule = search
            .schema
            .named(table)
            .first()
            .and_then(|table| search.map.rules[table.index].as_ref());
        gaps.push(match rule.is_some_and(|rule| rule.is_shared) {
            true => Problem::new(
                format!("rows of {table} stay that only this person uses"),
                format!(
                    "to delete such rows, add `erase = \"delete\"` to [personal.{table}] in {}, and erase the person again; if they have no personal data, list the table in `not-personal`",
                    stored.path.display()
                ),
            ),
            false => Problem::new(
                format!("a row of {table} stays that is linked one to one with this person"),
                format!("if it is the same person, erase that row by its key, and then this person again; otherwise run {CLOSE}"),
            ),
        });
    }
    let bound = Vec::from_iter(found.tables(&search.schema, found.bound.iter()));
    gaps.extend((!bound.is_empty()).then(|| {
        Problem::new(
            format!(
                "this tenant keeps rows of the person in {}, which other tenants need",
                bound.join(", ")
            ),
            format!("ask these tenants, and erase the person with `--all-tenants`; if the rows must stay, run {CLOSE}"),
        )
    }));
    let is_own = |row: u64| {
        found.own.contains(row)
            || found.spared.contains(row)
            || found.outside.contains(row)
            || found.unused.contains(row)
    };
    let adopted = found.traced.adopted.iter().filter(|(row, _)| !is_own(*row));
    for table in found.tables(&search.schema, adopted.map(|(row, _)| *row)) {
        gaps.extend(unsearched.contains(table).then(|| {
            Problem::new(
                format!("rows of {table} refer to a key that this person had, and that another row has now"),
                format!("they stay; delete those that are this person's, and run {CLOSE}"),
            )
        }));
    }
    gaps
}

/// Returns a reason for each history and index in which the database keeps data of the changed tables.
pub(super) fn of_histories(schema: &Schema, changed: &BTreeSet<String>) -> Vec<Problem> {
    let statements = schema.statements().iter();
    let versioned = statements
        .filter_map(Statement::versioned_table)
        .filter(|name| changed.contains(name));
    let gap = |table| {
        Problem::new(
            format!("the history of the versioned table {table} still has the rows of the person"),
            format!(
                "`DELETE HISTORY FROM {table}` deletes it, but also that of all other rows; then run {CLOSE}"
            ),
        )
    };
    let indexes = schema.contentless_indexes.iter();
    let unreached = indexes
        .filter(|name| !changed.is_empty() && schema.names_in_triggers_with(name).is_empty());
    let of_index = |name| {
        Problem::new(
            format!(
                "the full-text index {name} has no content and no trigger, so it can keep words of the person"
            ),
            format!("let the application build it again; then run {CLOSE}"),
        )
    };
    versioned.map(gap).chain(unreached.map(of_index)).collect()
}

pub(super) fn unread() -> Problem {
    Problem::new(
        "no identity decrypts the keys and files that the earlier erasure recorded",
        "erase the person again with `--identity FILE`",
    )
}

pub(super) fn other_database(database: &str) -> Problem {
    Problem::new(
        format!("the erasure from {database} is not finished"),
        "erase the person again in that database",
    )
}

pub(super) fn view(name: &str, cause: &str) -> Problem {
    Problem::new(
        format!("the materialised view {name} cannot be refreshed: {cause}"),
        format!(
            "erase the person again as a role that owns the view; or run REFRESH MATERIALIZED VIEW, and then {CLOSE}"
        ),
    )
}

pub(super) fn file(path: &Path, cause: impl Display) -> Problem {
    Problem::new(
        format!("{} cannot be deleted: {cause}", path.display()),
        "remove the cause or the file, and erase the person again",
    )
}

pub(super) fn claimed_file(path: &Path) -> Problem {
    Problem::new(
        format!("a new row names the person's file {}", path.display()),
        format!("the file stays; delete it if it is still this person's, and run {CLOSE}"),
    )
}

/// Returns the reasons that the deliveries of a hosted home give.
pub(super) fn delivered(home: &Path, shown: &Shown) -> Vec<Problem> {
    let name = home.file_name().unwrap_or_default().display();
    let mut gaps = Vec::new();
    if let rows @ 1.. = shown.doubts.len() {
        gaps.push(Problem::new(
            format!("deliveries of the tenant {name} keep rows that have a key, an identifier or the name of the person, but may be somebody else's: {rows}"),
            format!("if they are all this person's, repeat the command with `--same-person-in {name}`, which erases them for ever; otherwise run {CLOSE}"),
        ));
    }
    if let rows @ 1.. = shown.unreachable.len() {
        gaps.push(Problem::new(
            format!("earlier deliveries of the tenant {name} keep rows that may be the person's, but that no erasure can tell from those of others: {rows}"),
            format!("ask the tenant to remove these deliveries with `souverain forget`, and run {CLOSE}"),
        ));
    }
    gaps
}

/// Returns the reason that the rows with an earlier key or identifier of the person give.
pub(super) fn left_behind(names: &BTreeSet<String>) -> Option<Problem> {
    let rows = Vec::from_iter(names.iter().take(NAMED_ROWS_MAX).cloned()).join(", ");
    (!names.is_empty()).then(|| Problem::new(
        format!("the database keeps rows with a key or an identifier that the person had: {rows}"),
        format!("if they are this person's, run `souverain subject erase` with each of these names, and repeat this command; otherwise run {CLOSE}"),
    ))
}

pub(super) fn not_forwarded() -> Problem {
    Problem::new(
        "a tenant may lack the erasure",
        format!(
            "remove the cause, and repeat the command; if that tenant never had the person, run {CLOSE}"
        ),
    )
}

/// Returns the reason that a home gives which an earlier run did not reach, and for which this one has no entry.
pub(super) fn owed(home: &Path) -> Problem {
    let name = home.file_name().unwrap_or_default().display();
    Problem::new(
        format!(
            "an earlier run did not reach the tenant {name}, and no note shows which rows it had"
        ),
        format!("erase the person with `--tenant` or `--tenant-schema` for it, and run {CLOSE}"),
    )
}

/// Returns the reason that a home gives with a delivery that has no notes, and lacks a table of the person.
pub(super) fn unnoted(home: &Path) -> Problem {
    let name = home.file_name().unwrap_or_default().display();
    Problem::new(
        format!(
            "the tenant {name} has deliveries of an earlier release that do not list the person's table, and can have the person in another one"
        ),
        format!(
            "erase each identifier that the person had then, with `--tenant` or `--tenant-schema` for it, or ask the tenant to remove these deliveries with `souverain forget`; then run {CLOSE}"
        ),
    )
}

pub(super) fn notes(path: &Path, cause: &dyn Display) -> Problem {
    Problem::new(
        format!(
            "the person's notes cannot be removed from {}: {cause}",
            path.display()
        ),
        "check the permissions of the file, and repeat the command",
    )
}
