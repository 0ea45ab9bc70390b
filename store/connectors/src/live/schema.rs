//! Creates, changes and drops our tables, unless that would break something of the tenant.

use super::{
    LiveError, SchemaChange,
    catalog::Reference,
    plan::Planned,
    shape::Shape,
    state::{Digests, Record, State},
    target::Target,
};
use crate::load::dialect::{Alteration, Found, Removal, list, unique_name};

/// Change that a table needs before its rows.
pub(super) enum Step<'a> {
    Keep,
    Create,
    Alter(Box<Found>, Alteration<'a>),
}

impl<'a> Step<'a> {
    /// Compares a shape with the target. Fails if a name belongs to somebody else.
    pub(super) fn find(
        target: &Target,
        state: &State,
        planned: &'a Planned,
    ) -> Result<Self, LiveError> {
        let Planned { name, shape, .. } = planned;
        if !target.catalog.has(name) {
            return Ok(Self::Create);
        }
        let Some((found, record)) = target.catalog.own(name).zip(state.tables.get(name)) else {
            return Err(LiveError::Taken {
                object: format!("table {name}"),
            });
        };
        let fold = target.dialect.layout().column_names().fold;
        let mut change = Alteration::default();
        for column in &shape.columns {
            if record.type_of(found, &column.name) == Some(&column.sql) {
                continue;
            }
            match found
                .columns
                .iter()
                .find(|other| fold(&other.name) == fold(&column.name))
            {
                None => change.added.push(column),
                Some(other) if record.columns.contains_key(&other.name) => {
                    change.retyped.push(column)
                }
                Some(_) => {
                    return Err(LiveError::Taken {
                        object: format!("column {name}.{}", column.name),
                    });
                }
            }
        }
        change.added.sort_by_key(|column| column.rank);
        let is_dropped =
            |name: &&String| shape.column(name).is_none() && found.column(name).is_some();
        change.dropped = record.columns.keys().filter(is_dropped).cloned().collect();
        let key = &found.primary.columns;
        let is_retyped = |name: &String| change.retyped.iter().any(|column| column.name == *name);
        change.drops_key = !key.is_empty() && (*key != shape.key || key.iter().any(is_retyped));
        if change.drops_key {
            change.freed = key
                .iter()
                .filter(|name| !is_retyped(name))
                .filter_map(|name| shape.column(name))
                .collect();
        }
        if change.only_adds() && change.added.is_empty() && *key == shape.key {
            return Ok(Self::Keep);
        }
        Ok(Self::Alter(Box::new(found.clone()), change))
    }

    pub(super) fn change(&self) -> Option<SchemaChange> {
        match self {
            Self::Keep => None,
            Self::Create => Some(SchemaChange::Created),
            Self::Alter(..) => Some(SchemaChange::Altered),
        }
    }

    /// Fails if the step would break an object of the tenant.
    pub(super) fn check(&self, target: &mut Target) -> Result<(), LiveError> {
        let Self::Alter(found, change) = self else {
            return Ok(());
        };
        let table = &found.name;
        for name in &change.dropped {
            let mut objects =
                target
                    .dialect
                    .dependents(&mut *target.session, table, Removal::Column(name))?;
            let indexes = found
                .indexes
                .iter()
                .filter(|index| !index.is_own() && index.columns.contains(name));
            objects.extend(indexes.map(|index| format!("index {}", index.name)));
            LiveError::unless_empty(objects, format!("drop column {table}.{name}"))?;
        }
        for column in &change.retyped {
            let objects = target.dialect.dependents(
                &mut *target.session,
                table,
                Removal::Type(&column.name),
            )?;
            LiveError::unless_empty(
                objects,
                format!("change the type of column {table}.{}", column.name),
            )?;
        }
        if change.drops_key {
            let objects = target
                .references(table)?
                .iter()
                .map(Reference::title)
                .collect();
            LiveError::unless_empty(objects, format!("change the key of table {table}"))?;
        }
        Ok(())
    }

    /// Records all that the step will make, so that the run after a kill knows it as ours, and trusts none of it.
    pub(super) fn announce(&self, shape: &Shape, record: &mut Record) {
        let columns = match self {
            Self::Keep => return,
            Self::Create => {
                record.columns.clear();
                Vec::from_iter(&shape.columns)
            }
            Self::Alter(_, change) => [&change.added[..], &change.retyped].concat(),
        };
        record.digests = Digests::default();
        for column in columns {
            record
                .columns
                .entry(column.name.clone())
                .or_default()
                .written = None;
        }
    }

    pub(super) fn apply(
        &self,
        target: &mut Target,
        planned: &Planned,
        record: &Record,
    ) -> Result<(), LiveError> {
        let (found, change) = match self {
            Self::Keep => return Ok(()),
            Self::Create => return create(target, planned),
            Self::Alter(found, change) => (found, change),
        };
        let changes = |name: &String| {
            change.dropped.contains(name)
                || change.retyped.iter().any(|column| column.name == *name)
        };
        for index in found.indexes.iter().filter(|index| index.is_own()) {
            if index.columns.iter().any(changes) || !planned.shape.indexes.contains(&index.columns)
            {
                target.execute(&target.dialect.drop_index(&found.name, &index.name))?;
            }
        }
        target.dialect.alter(&mut *target.session, found, change)?;
        if change.drops_key || found.primary.columns.is_empty() {
            for key in possible_keys(target, &planned.shape, record) {
                create_index(target, &found.name, key)?;
            }
        }
        Ok(())
    }
}

/// Returns the new and the old key, as far as they can pair rows while a table has neither.
pub(super) fn possible_keys<'a>(
    target: &Target,
    shape: &'a Shape,
    record: &'a Record,
) -> Vec<&'a [String]> {
    let mut keys = vec![&shape.key[..], &record.key];
    keys.dedup();
    keys.retain(|key| {
        let columns: Option<Vec<_>> = key.iter().map(|name| shape.column(name)).collect();
        !key.is_empty() && columns.is_some_and(|columns| target.dialect.can_index(&columns))
    });
    keys
}

/// Returns the columns that the tenant has added to a table and filled, for a message.
pub(super) fn filled_columns(
    target: &mut Target,
    found: &Found,
    record: &Record,
) -> Result<Vec<String>, LiveError> {
    let mut filled = Vec::new();
    for column in found
        .columns
        .iter()
        .filter(|column| !column.is_generated && !record.columns.contains_key(&column.name))
    {
        if target.exists(&format!(
            "{} WHERE {} IS NOT NULL",
            target.table(&found.name),
            target.quote(&column.name)
        ))? {
            filled.push(format!("your column {}.{}", found.name, column.name));
        }
    }
    Ok(filled)
}

/// Fails if dropping a table would break or delete something of the tenant.
pub(super) fn check_drop(
    target: &mut Target,
    found: &Found,
    record: &Record,
) -> Result<(), LiveError> {
    let mut objects =
        target
            .dialect
            .dependents(&mut *target.session, &found.name, Removal::Table)?;
    objects.extend(target.references(&found.name)?.iter().map(Reference::title));
    objects.extend(filled_columns(target, found, record)?);
    LiveError::unless_empty(objects, format!("drop table {}", found.name))
}

/// Gives a table the key and the indexes of its record, and drops our other indexes.
pub(super) fn complete(
    target: &mut Target,
    found: &Found,
    record: &Record,
) -> Result<(), LiveError> {
    if found.primary.columns.is_empty() && !record.key.is_empty() {
        let columns = target.columns("", &record.key);
        target
            .dialect
            .add_key(&mut *target.session, found, &columns)?;
    }
    let mut missing = Vec::from_iter(&record.indexes);
    for index in found.indexes.iter().filter(|index| index.is_own()) {
        if missing.contains(&&index.columns) {
            missing.retain(|columns| **columns != index.columns);
        } else {
            target.execute(&target.dialect.drop_index(&found.name, &index.name))?;
        }
    }
    missing
        .into_iter()
        .try_for_each(|columns| create_index(target, &found.name, columns))
}

/// Tries the rights that an update needs first.
pub(super) fn rehearse(target: &mut Target) -> Result<(), LiveError> {
    let item = "id integer PRIMARY KEY";
    let table = target.table(&unique_name());
    target.execute(&target.dialect.create_temporary(&unique_name(), item, &[]).0)?;
    // An account that could not drop the table fails before it has one.
    let drop = format!("DROP TABLE IF EXISTS {table}");
    for sql in [&drop, &target.dialect.create(&table, item), &drop] {
        target.execute(sql)?;
    }
    Ok(())
}

fn create(target: &mut Target, Planned { name, shape, .. }: &Planned) -> Result<(), LiveError> {
    let mut columns = Vec::from_iter(&shape.columns);
    columns.sort_by_key(|column| column.rank);
    let columns = columns.into_iter().map(|column| {
        let rule = if shape.key.contains(&column.name) {
            "NOT NULL"
        } else {
            "NULL"
        };
        format!("{} {} {rule}", target.quote(&column.name), column.sql)
    });
    let key = (!shape.key.is_empty()).then(|| {
        format!(
            "CONSTRAINT {} PRIMARY KEY ({})",
            unique_name(),
            target.columns("", &shape.key)
        )
    });
    let sql = target
        .dialect
        .create(&target.table(name), &list(columns.chain(key)));
    target.execute(&sql)?;
    Ok(())
}

fn create_index(target: &mut Target, table: &str, columns: &[String]) -> Result<(), LiveError> {
    let columns = target.columns("", columns);
    target.execute(&format!(
        "CREATE INDEX {} ON {} ({columns})",
        unique_name(),
        target.table(table)
    ))?;
    Ok(())
}
