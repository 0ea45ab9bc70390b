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
    let source = &part.description().source;
    if source.masked {
        return Ok(false);
    }
    let Some(tenant) = source.tenant.clone() else {
        return has_left_out_tables(target, part, progress);
    };

    let name = tenant.key.map(|key| key.column);
    let Some(found) = tenants(target, name.as_deref(), progress)? else {
        // After a rename of the tenant column, only the size tells.
        return Ok(count_rows(target, progress)? > count_rows(part, progress)?);
    };
    let own = tenants(part, name.as_deref(), progress)?;
    Ok(!found.is_subset(&own.unwrap_or_default()))
}

fn count_rows(database: &mut dyn Database, progress: &Progress) -> Result<u64, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let mut input = Input::new(Box::new(database), progress);
    let tables = schema.user_tables();
    tables.map(|table| input.rows(table, &[], |_| Ok(()))).sum()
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

/// Returns the values of the tenant column, which has a table in its name or is in several. Without a name, returns the schemas.
///
/// Returns `None` if no table has the column.
fn tenants(
    database: &mut dyn Database,
    name: Option<&str>,
    progress: &Progress,
) -> Result<Option<BTreeSet<String>>, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let Some(name) = name else {
        let tables = schema.user_tables();
        return Ok(Some(
            tables.map(|table| namespace(table).to_owned()).collect(),
        ));
    };

    let mut columns = schema.columns_named(name);
    let tables = schema.user_tables();
    columns.extend(tables.filter_map(|table| Some((table, table.column(name).ok()?))));
    if columns.is_empty() {
        return Ok(None);
    }

    let mut input = Input::new(Box::new(database), progress);
    let mut values = BTreeSet::new();
    for (table, column) in columns {
        input.rows(table, &[column], |row| {
            let value = row.value(column)?.map(|value| value.text.into_owned());
            values.insert(value.unwrap_or_default());
            Ok(())
        })?;
    }
    Ok(Some(values))
}
