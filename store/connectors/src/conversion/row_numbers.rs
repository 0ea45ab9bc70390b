//! The hidden numbers that some engines give their rows.

use tables::{
    convert::{Column, Identity, Key, Table},
    database::Description,
    values::TypeKind,
};

/// Rank of a column that the source does not declare. It comes last, so that the others keep their places.
const ADDED_RANK: usize = usize::MAX;

/// Makes a key of the hidden number, if other rows seem to refer to it.
pub(crate) fn keep(description: &Description, table: &mut Table) {
    let at = table.columns.len();
    if hidden_name(description, table).is_none()
        || !is_referred_to(description, table)
        || !add(description, table)
    {
        return;
    }
    let key = Key {
        name: None,
        columns: vec![at],
        is_index: false,
        sql: String::new(),
    };
    if table.primary.is_some() {
        table.unique.push(key);
    } else {
        table.primary = Some(key);
    }
}

/// Makes a last column of the hidden number. Returns false if that is impossible.
pub(crate) fn add(description: &Description, table: &mut Table) -> bool {
    let Some(name) = hidden_name(description, table) else {
        return false;
    };
    // Generated columns must stay at the end.
    if table.columns.len() != table.stored().len() {
        return false;
    }
    table.parts[0].positions.push(0);
    table.columns.push(Column {
        required: true,
        identity: Some(Identity {
            next: 1,
            step: 1,
            is_always: false,
            sql: String::new(),
        }),
        ..Column::new(name, TypeKind::BIGINT, ADDED_RANK)
    });
    true
}

pub(crate) fn is_added(column: &Column) -> bool {
    column.rank == ADDED_RANK
}

/// Returns true if the hidden number does not arrive, and an application may use it.
pub(crate) fn is_missed(description: &Description, table: &Table) -> bool {
    hidden_name(description, table).is_some()
        && (table.primary.is_none() || is_referred_to(description, table))
}

fn hidden_name<'a>(description: &'a Description, table: &Table) -> Option<&'a str> {
    let [part] = &table.parts[..] else {
        return None;
    };
    let name = &*description.tables[part.table].row_columns().next()?.name;
    let is_hidden = description
        .syntax
        .features()
        .row_number_names
        .contains(&name)
        && !part.positions.contains(&0);
    is_hidden.then_some(name)
}

/// Returns true for a table without an id, if a foreign key names its hidden number, or a column of integers is named after it.
fn is_referred_to(description: &Description, table: &Table) -> bool {
    let syntax = description.syntax;
    let name = table.name.to_ascii_lowercase();
    let is_named = |column: &str| {
        let column = column.to_ascii_lowercase();
        let stem = column
            .strip_suffix("rowid")
            .or_else(|| column.strip_suffix("id"))
            .unwrap_or(&column);
        matches!(
            name.strip_prefix(stem.trim_end_matches('_')),
            Some("" | "s" | "es")
        ) && !stem.is_empty()
    };
    let has_id = table.columns.iter().any(|column| {
        column.name.eq_ignore_ascii_case("id") || column.kind.is_number() && is_named(&column.name)
    }) || table
        .keys()
        .any(|key| matches!(key.columns[..], [only] if table.columns[only].kind.is_number()));
    let is_number = |column: &String| {
        syntax
            .features()
            .row_number_names
            .contains(&&*column.to_ascii_lowercase())
    };
    description.tables.iter().any(|other| {
        let keys = &other.keys.foreign;
        let is_declared = keys.iter().any(|key| {
            syntax.is_same_name(&key.table, &table.source_name)
                && key.references.iter().any(is_number)
        });
        is_declared
            || !has_id
                && other.columns.iter().any(|column| {
                    is_named(&column.name)
                        && matches!(syntax.column_type(column).kind, TypeKind::Integer { .. })
                        && !keys.iter().any(|key| key.columns.contains(&column.name))
                })
    })
}
