//! Writes the SQL for the rule `rebuild`. Only the server has the dictionaries, so it computes the vectors during a restore.

use tables::{
    rows::{RowSyntax, SchemaObjects, TextVector, VectorSources},
    schema::{Schema, Table},
};

use crate::{
    anonymize::columns::ColumnRules,
    transform::{Rebuild, Transformer},
};
use owners::Problem;

/// Number of characters that count if the columns are a guess. A vector of more could exceed its limit of 1 MiB.
const GUESSED_LEN_MAX: usize = 150_000;

/// Sources of vectors that a schema declares.
pub(crate) struct Vectors<'a> {
    schema: &'a Schema,
    objects: &'a dyn SchemaObjects,
    sources: VectorSources,
}

impl<'a> Vectors<'a> {
    pub(crate) fn new(schema: &'a Schema, objects: &'a dyn SchemaObjects) -> Self {
        Self {
            schema,
            objects,
            sources: schema.vector_sources(),
        }
    }

    /// Returns the statements that fill the empty vectors of a table. They must run before its triggers and policies exist.
    pub(crate) fn updates(
        &self,
        table: &Table,
        rules: &[ColumnRules],
        problems: &mut Vec<Problem>,
    ) -> String {
        let mut sql = String::new();
        for (column, own) in rules.iter().enumerate() {
            let mut all = own
                .transformers()
                .filter_map(|transformer| match transformer {
                    Transformer::Rebuild(rebuild) => Some(rebuild),
                    _ => None,
                });
            let Some(rebuild) = all.next() else { continue };
            let update = match all.all(|other| other == rebuild) {
                true => self.update(table, rules, column, rebuild),
                false => Err(Problem::new(
                    "the column has different rules `rebuild`",
                    "use the same `from` and `config` for all rows",
                )),
            };
            match update {
                Ok(update) => sql.extend(update),
                Err(problem) => problems.push(problem.in_column(table, column)),
            }
        }
        sql
    }

    /// Returns `None` if the table has no text.
    fn update(
        &self,
        table: &Table,
        rules: &[ColumnRules],
        column: usize,
        rebuild: &Rebuild,
    ) -> Result<Option<String>, Problem> {
        let name = &table.columns[column].name;
        let mut owners = table.names.iter();
        let trigger =
            owners.find_map(|owner| self.sources.triggers.get(&(owner.clone(), name.clone())));
        let config = match &rebuild.config {
            Some(config) => Some(self.config(config)?),
            None => trigger.map(|trigger| trigger.config.clone()),
        };
        let named = rebuild.from.as_ref().map(|from| from.as_slice());
        let named = named.or(trigger.map(|trigger| &trigger.from[..]));
        let from = match named {
            Some(names) => (names.iter())
                .map(|name| self.source(table, rules, name))
                .collect::<Result<_, _>>()?,
            None => text_columns(self.schema.syntax, table, rules),
        };
        let vector = TextVector {
            table: &table.entrance,
            // Rows of a table that is partitioned by a hash can move to other partitions.
            has_partitions: table.entrance != table.description.name,
            column: &self.schema.syntax.quote_name(name),
            config,
            from,
            len_max: named.is_none().then_some(GUESSED_LEN_MAX),
        };
        Ok((!vector.from.is_empty()).then(|| self.objects.fill_vector(&vector)))
    }

    /// Returns the name in SQL of a column that `from` names.
    fn source(&self, table: &Table, rules: &[ColumnRules], name: &str) -> Result<String, Problem> {
        if (self.schema.generated(table)).any(|generated| generated.name == name) {
            return Ok(self.schema.syntax.quote_name(name));
        }
        let column = table.column(name)?;
        match rules[column].is_dropped() {
            true => Err(Problem::new(
                format!("cannot rebuild the vector from {name}, which is dropped"),
                "name other columns in `from`",
            )),
            false => Ok(self.schema.syntax.quote_name(&table.columns[column].name)),
        }
    }

    fn config(&self, name: &str) -> Result<String, Problem> {
        let (plain, built_in) = (
            self.objects.without_catalog(name),
            self.objects.search_configs(),
        );
        let declared = self
            .sources
            .configs
            .get(name.strip_prefix("public.").unwrap_or(name));
        let sql = match declared {
            Some(sql) => sql.as_str(),
            None if built_in.split(' ').any(|known| known == plain) => plain,
            // Extensions create theirs without a statement in the schema.
            None if plain.contains('.') => plain,
            None => {
                let known =
                    (built_in.split(' ')).chain(self.sources.configs.keys().map(String::as_str));
                return Err(Problem::unknown(
                    "configuration for text search",
                    name,
                    known,
                ));
            }
        };
        Ok(self.objects.search_config(sql))
    }
}

/// Returns the names in SQL of the columns of the copy with text, or with arrays of it.
fn text_columns(syntax: RowSyntax, table: &Table, rules: &[ColumnRules]) -> Vec<String> {
    let is_password = |transformer: &Transformer| matches!(transformer, Transformer::Password(_));
    let columns = table.columns.iter().zip(rules).filter(|(column, rules)| {
        column.domain.innermost().is_declared_text()
            && !rules.is_dropped()
            && !rules.transformers().any(is_password)
    });
    columns
        .map(|(column, _)| syntax.quote_name(&column.name))
        .collect()
}
