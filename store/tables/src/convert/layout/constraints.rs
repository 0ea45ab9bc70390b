//! Checks and foreign keys in the SQL of a target.

use protocol::manifest::{self, TableKeys};

use super::{Layout, NO_EQUIVALENT, PlacedKey, PlacedReference, PlacedTable, TargetDialect};
use crate::{
    convert::{
        ForeignKey, LeftOut, Table,
        names::{NameRules, Names},
    },
    sql::Action,
};

impl Layout<'_> {
    pub(super) fn constraints(&mut self, at: usize) {
        let (table, placed) = (&self.schema.tables[at], &self.tables[at]);
        if !self.dialect.shares_constraint_names() {
            self.constraint_names = names(self.dialect, std::slice::from_ref(table));
        }
        for key in placed.primary.iter().chain(&placed.unique) {
            self.constraint_names.keep(&key.name);
        }
        // The name that an engine gives a constraint must not be that of a later one.
        let mut checks = Vec::from_iter(&table.checks);
        checks.sort_by_key(|check| check.name.is_none());
        for check in checks {
            let renderer = self.renderer(&self.tables[at].columns, false);
            if let Some(condition) = renderer.check(&check.formula.expression) {
                let title = self.constraint_title(at, check.name.as_deref(), "check");
                (self.tables[at].checks).push(format!("{title}CHECK ({condition})"));
            } else {
                self.leave_out(
                    table,
                    LeftOut::new("check", check.title(), NO_EQUIVALENT, &check.formula.sql),
                );
            }
        }
        let mut keys = Vec::from_iter(table.foreign.iter().cloned());
        keys.sort_by_key(|key| key.name.is_none());
        for key in keys {
            if let Some(reason) = self.obstacle(at, &key) {
                self.left_out.push(table.foreign_left_out(&key, reason));
                continue;
            }
            if key.rules.is_complete && key.columns.len() > 1 {
                let reason = "the foreign key arrives, and accepts references that are partly NULL";
                self.leave_out(
                    table,
                    LeftOut::new("clause", "MATCH FULL", reason, &key.sql),
                );
            }
            let title = self.constraint_title(at, key.name.as_deref(), "fkey");
            self.tables[at].foreign.push(PlacedReference { title, key });
        }
    }

    /// Returns `CONSTRAINT name `, or nothing if the target can choose the name.
    pub fn constraint_title(&mut self, at: usize, own: Option<&str>, ending: &str) -> String {
        let name = match own {
            Some(own) => self.constraint_names.keep(own),
            None if self.dialect.shares_constraint_names() => self
                .constraint_names
                .invent(&format!("{}_{ending}", self.tables[at].name)),
            None => return String::new(),
        };
        self.note_name(
            "constraint",
            Some(&self.schema.tables[at]),
            own.unwrap_or(&name),
            &name,
        );
        format!("CONSTRAINT {} ", self.dialect.quote(&name))
    }

    /// Returns the reason why the target cannot have a foreign key.
    fn obstacle(&self, at: usize, key: &ForeignKey) -> Option<&'static str> {
        let (child, parent) = (&self.tables[at], &self.tables[key.table]);
        let is_referenced = |placed: &PlacedKey| {
            let columns = &placed.key.columns;
            columns.len() == key.references.len()
                && columns.iter().all(|c| key.references.contains(c))
        };
        if !parent
            .primary
            .iter()
            .chain(&parent.unique)
            .any(is_referenced)
        {
            return Some("the columns that it refers to are not a unique key");
        }
        let has_actions =
            key.rules.on_delete != Action::Refuse || key.rules.on_update != Action::Refuse;
        let fits = |(&own, &other): (&usize, &usize)| match (
            &child.columns[own],
            &parent.columns[other],
        ) {
            (Some(own), Some(other)) => {
                !(has_actions && own.generated.is_some())
                    && self.dialect.can_refer(&own.kind, &other.kind)
            }
            _ => false,
        };
        let all_fit = key.columns.iter().zip(&key.references).all(fits);
        (!all_fit).then_some("its columns do not have the types of those that it refers to")
    }

    /// Returns a foreign key from `CONSTRAINT` or `FOREIGN KEY` on. `parent` is the SQL for the table that it refers to.
    pub fn reference(&self, table: &PlacedTable, placed: &PlacedReference, parent: &str) -> String {
        let PlacedReference { title, key } = placed;
        let (columns, references) = (
            table.quoted(&key.columns),
            self.tables[key.table].quoted(&key.references),
        );
        let mut sql = format!("{title}FOREIGN KEY ({columns}) REFERENCES {parent} ({references})");
        for (event, action) in [
            ("UPDATE", key.rules.on_update),
            ("DELETE", key.rules.on_delete),
        ] {
            let action = match action {
                Action::Refuse => continue,
                Action::Restrict => "RESTRICT",
                Action::Cascade => "CASCADE",
                Action::SetNull => "SET NULL",
                Action::SetDefault => "SET DEFAULT",
            };
            sql += &format!(" ON {event} {action}");
        }
        sql + match (key.rules.is_deferrable, key.rules.is_deferred) {
            (_, true) => " DEFERRABLE INITIALLY DEFERRED",
            (true, _) => " DEFERRABLE",
            _ => "",
        }
    }

    /// Returns the keys of a table for a manifest. `full_name` returns the name of a table in a manifest.
    pub fn describe_keys(&self, table: &PlacedTable, full_name: fn(&str) -> String) -> TableKeys {
        let columns = |placed: &PlacedKey| table.names(&placed.key.columns);
        let foreign = |PlacedReference { key, .. }: &PlacedReference| manifest::ForeignKey {
            columns: table.names(&key.columns),
            table: full_name(&self.tables[key.table].name),
            references: self.tables[key.table].names(&key.references),
        };
        TableKeys {
            primary: table.primary.as_ref().map(columns).unwrap_or_default(),
            unique: table.unique.iter().map(columns).collect(),
            foreign: table.foreign.iter().map(foreign).collect(),
        }
    }
}

/// Returns the names for the checks and foreign keys of some tables.
pub(super) fn names(dialect: &dyn TargetDialect, tables: &[Table]) -> Names {
    let rules = NameRules {
        is_reserved: |_| false,
        ..dialect.table_names()
    };
    let wanted = tables.iter().flat_map(|table| {
        let checks = table.checks.iter().map(|check| &check.name);
        checks.chain(table.foreign.iter().map(|key| &key.name))
    });
    Names::new(rules, wanted.flatten().map(String::as_str))
}
