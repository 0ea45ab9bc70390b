//! Names in the target, and the present form of the tables that live copies have made.

use std::collections::HashMap;

use snapshot::target::TargetError;

use crate::load::{
    dialect::{Dialect, Found, FoundColumn, FoundIndex, rows},
    session::Session,
};

#[derive(Debug)]
pub(super) struct Catalog {
    /// Tables, views and all else that takes the name of a table, by their folded names.
    tables: HashMap<String, Found>,
    pub(super) fold: fn(&str) -> String,
}

/// Foreign key of the tenant that refers to a table of a live copy.
#[derive(Debug)]
pub(super) struct Reference {
    name: String,
    /// Table with the key, in SQL.
    pub(super) child: String,
    /// Each of its columns, with the one that it refers to.
    pub(super) columns: Vec<[String; 2]>,
}

impl Catalog {
    pub(super) fn read(
        session: &mut dyn Session,
        dialect: &dyn Dialect,
    ) -> Result<Self, TargetError> {
        let words = dialect.words();
        let fold = dialect.layout().table_names().fold;
        let mut tables = HashMap::new();
        for [name, is_marked] in rows(session, words.tables)? {
            let is_marked = is_marked == "1";
            tables.insert(
                name.clone(),
                Found {
                    name,
                    is_marked,
                    ..Found::default()
                },
            );
        }
        for [table, name, sql, is_generated] in rows(session, words.columns)? {
            if let Some(table) = tables.get_mut(&table).filter(|table| table.is_marked) {
                let is_generated = is_generated == "1";
                table.columns.push(FoundColumn {
                    name,
                    sql,
                    is_generated,
                });
            }
        }
        for [table, name, kind, column] in rows(session, words.indexes)? {
            let Some(table) = tables.get_mut(&table).filter(|table| table.is_marked) else {
                continue;
            };
            if kind == "primary" {
                table.primary.name = name;
                table.primary.columns.push(column);
            } else if let Some(index) = table.indexes.last_mut().filter(|last| last.name == name) {
                index.columns.push(column);
            } else {
                let is_unique = kind == "unique";
                table.indexes.push(FoundIndex {
                    name,
                    columns: vec![column],
                    is_unique,
                });
            }
        }
        // A server can have names that differ only in case. The last one stays.
        let mut tables = Vec::from_iter(tables.into_values());
        tables.sort_by_key(|table| table.is_marked);
        let tables = tables
            .into_iter()
            .map(|table| (fold(&table.name), table))
            .collect();
        Ok(Self { tables, fold })
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.tables.contains_key(&(self.fold)(name))
    }

    /// Returns the names of all tables with the mark of a live copy.
    pub(super) fn marked(&self) -> impl Iterator<Item = &str> {
        self.tables
            .values()
            .filter(|table| table.is_marked)
            .map(|table| &*table.name)
    }

    /// Returns a table if a live copy has created it.
    pub(super) fn own(&self, name: &str) -> Option<&Found> {
        self.tables
            .get(&(self.fold)(name))
            .filter(|table| table.is_marked)
    }
}

impl Reference {
    pub(super) fn read(
        session: &mut dyn Session,
        dialect: &dyn Dialect,
        table: &str,
    ) -> Result<Vec<Self>, TargetError> {
        let mut all = Vec::<Self>::new();
        for [child, name, own, other] in rows(session, &dialect.references(table))? {
            match all
                .last_mut()
                .filter(|last| last.child == child && last.name == name)
            {
                Some(last) => last.columns.push([own, other]),
                None => all.push(Self {
                    name,
                    child,
                    columns: vec![[own, other]],
                }),
            }
        }
        Ok(all)
    }

    pub(super) fn title(&self) -> String {
        format!("the foreign key {} of table {}", self.name, self.child)
    }
}
