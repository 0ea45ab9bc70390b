//! Drops columns of a table, or turns them into text.

use tables::schema::Table;

use super::{
    Layout,
    copy::{becomes_text, is_dropped},
};
use crate::anonymize::columns::ColumnRules;
use owners::Problem;

impl Layout<'_> {
    /// Changes the SQL of a table.
    pub(crate) fn table(&mut self, table: &Table, rules: &[ColumnRules]) {
        for (position, (column, rules)) in table.columns.iter().zip(rules).enumerate() {
            let becomes_text = becomes_text(column, rules);
            if (becomes_text || rules.is_dropped())
                && self.schema.syntax.features().has_sql
                && let Err(reason) = self.redefine(table, position, becomes_text)
            {
                let (verb, hint) = if becomes_text {
                    (
                        "turn the column into text",
                        "use labels of the column's type",
                    )
                } else {
                    ("drop the column", "use the rule `null` or `replace`")
                };
                self.problems.push(Problem::new(
                    format!("cannot {verb}: {reason}"),
                    format!("{hint}; `drop-constraints` removes only checks, indexes and generated values"),
                ).in_column(table, position));
            }
        }
        self.end_columns(table, rules);
    }

    /// Checks that a column is left, and removes the comma after the last one.
    fn end_columns(&mut self, table: &Table, rules: &[ColumnRules]) {
        let is_dropped = |name: &String| is_dropped(table, rules, name);
        let mut kept = table
            .columns
            .iter()
            .filter(|column| !is_dropped(&column.name));
        if rules.iter().any(ColumnRules::is_dropped) && kept.all(|column| column.is_rowid) {
            self.problems.push(Problem::new(
                format!("the rules drop all columns of {}", table.name()),
                "add the table to `exclude`",
            ));
        }
        for name in &table.names {
            self.editor.end_table(name, is_dropped);
        }
    }

    /// Removes a column or makes it text, and removes its indexes. Fails with the reason why the schema needs it unchanged.
    fn redefine(&mut self, table: &Table, column: usize, becomes_text: bool) -> Result<(), String> {
        let (name, declarations) = (&table.columns[column].name, &self.schema);
        if table.primary.contains(&column)
            || declarations.inherits.iter().any(|(child, parents)| {
                parents
                    .iter()
                    .chain([child])
                    .any(|name| name == table.own_name())
            })
        {
            return Err("it is in the primary key, or its table uses inheritance".to_owned());
        }
        for owner in &table.names {
            if becomes_text {
                self.editor.make_text(owner, name)?;
            } else {
                self.editor.drop_column(owner, name)?;
            }
        }
        Ok(())
    }
}
