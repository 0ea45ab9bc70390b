//! Columns that the database computes. No snapshot has their values, which would outlive masking and erasure.

use protocol::manifest::Column;
use serde::Serialize;

use super::Schema;
use crate::rows::Value;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GeneratedColumn {
    pub name: String,
    /// Expression in the SQL of the engine.
    pub formula: String,
}

impl GeneratedColumn {
    /// Name of the sheet that lists such columns in a workbook.
    pub const SHEET: &str = "Generated columns";
    /// Name and type of each column of that sheet.
    pub const SHEET_COLUMNS: [(&str, &str); 3] = [
        ("table", "text"),
        ("column that is left out", "text"),
        ("formula", "text"),
    ];

    /// Returns the generated ones among the columns in a manifest.
    #[must_use]
    pub fn listed(columns: &[Column]) -> Vec<Self> {
        let generated = |column: &Column| {
            Some(Self {
                name: column.name.clone(),
                formula: column.generated.clone()?,
            })
        };
        columns.iter().filter_map(generated).collect()
    }

    /// Returns the text that names the columns which the file of a table lacks, or `None` without any.
    #[must_use]
    pub fn remark(table: &str, columns: &[Self]) -> Option<String> {
        let list = Vec::from_iter(columns.iter().map(Self::equation)).join("; ");
        (!columns.is_empty()).then(|| format!("generated columns of {table} are left out: {list}"))
    }

    #[must_use]
    pub fn equation(&self) -> String {
        format!("{} = {}", self.name, self.formula)
    }

    #[must_use]
    pub fn sheet_row(&self, table: &str) -> Vec<Option<Value<'static>>> {
        let cells = [table, &self.name, &self.formula];
        cells.map(|text| Some(Value::text(text.to_owned()))).into()
    }
}

impl Schema {
    /// Returns the generated columns of a table, given its name and its columns in a manifest. The manifests of SQLite and those
    /// of format 1 do not list them.
    #[must_use]
    pub fn generated_columns(&self, stream: &str, columns: &[Column]) -> Vec<GeneratedColumn> {
        let mut found = GeneratedColumn::listed(columns);
        let family = self.with_ancestors(&self.syntax.plain_name(stream));
        for definition in family
            .iter()
            .filter_map(|name| self.columns.get(name))
            .flatten()
        {
            let Some(expression) = &definition.expression else {
                continue;
            };
            let is_same = |name: &str| self.syntax.is_same_name(name, &definition.name);
            if let Some(listed) = found.iter_mut().find(|column| is_same(&column.name)) {
                // The manifest of a masked snapshot has no formulas.
                if listed.formula.is_empty() {
                    self.text(expression).clone_into(&mut listed.formula);
                }
            } else if !columns.iter().any(|column| is_same(&column.name)) {
                found.push(GeneratedColumn {
                    name: definition.name.clone(),
                    formula: self.text(expression).to_owned(),
                });
            }
        }
        found
    }
}
