//! Tells a whole database from an earlier restore of a part of it.

use std::collections::BTreeSet;

use snapshot::progress::Progress;
use tables::{
    database::{Database, Scan},
    schema::Schema,
};

use crate::{PrivacyError, input::Input, model::names::namespace};

/// Returns true if `target` has data that the export of `part` has left out: other tenants, or the rows of other tables.
///
/// A masked copy is made to replace a copy of the real data, so nothing counts as its rest.
pub fn is_in(
    target: &mut dyn Database,
    part: &mut dyn Database,
    progress: &Progress,
) -> Result<bool, PrivacyError> {
    let rules = &part.description().source.selection.only;
    if rules.iter().any(|rule| rule.starts_with("masked rows")) {
        return Ok(false);
    }
    let Some(scope) = rules.iter().find_map(|rule| rule.strip_prefix("tenant ")) else {
        return has_left_out_tables(target, part, progress);
    };

    let name = scope.split_once('=').map(|(name, _)| name.to_owned());
    let found = tenants(target, name.as_deref(), progress)?;
    Ok(!found.is_subset(&tenants(part, name.as_deref(), progress)?))
}

fn has_left_out_tables(
    target: &mut dyn Database,
    part: &dyn Database,
    progress: &Progress,
) -> Result<bool, PrivacyError> {
    let exported = Schema::read(part.description())?;
    let schema = Schema::read(target.description())?;
    let mut input = Input::new(Box::new(target), progress);
    for table in schema.user_tables() {
        let scan = Scan {
            limit: Some(1),
            ..Scan::all(table.index)
        };
        if exported.named(table.name()).is_empty() && input.lines(scan, |_, _| Ok(()))? > 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the values of the tenant column, which has a table in its name or is in several. Without one, returns the schemas.
fn tenants(
    database: &mut dyn Database,
    name: Option<&str>,
    progress: &Progress,
) -> Result<BTreeSet<String>, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let Some(name) = name else {
        let tables = schema.user_tables();
        return Ok(tables.map(|table| namespace(table).to_owned()).collect());
    };

    let mut columns = schema.columns_named(name);
    let tables = schema.user_tables();
    columns.extend(tables.filter_map(|table| Some((table, table.column(name).ok()?))));

    let mut input = Input::new(Box::new(database), progress);
    let mut values = BTreeSet::new();
    for (table, column) in columns {
        input.rows(table, &[column], |row| {
            values.extend(row.value(column)?.map(|value| value.text.into_owned()));
            Ok(())
        })?;
    }
    Ok(values)
}
