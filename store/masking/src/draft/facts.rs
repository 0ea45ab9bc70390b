//! Gathers what the model and the schema say about the columns of a table.

use std::collections::BTreeSet;

use tables::{
    schema::{ConstraintKind, Schema, Table},
    values::TypeKind,
};

use super::{
    standing::Standing,
    values::Values,
    verdict::{Facts, Rows},
    words::{self, ends_with},
};
use owners::{
    detect::{Kind, column::Category, column_name::ColumnName, form::Form},
    model::{Model, Reasoned, SecretKind, TableKind, names, secrets},
};

pub(super) struct TableFacts<'a> {
    model: &'a Model<'a>,
    table: &'a Table,
    rows: Rows,
    /// Texts that a CHECK lists for a column.
    listed: Vec<(usize, BTreeSet<&'a str>)>,
}

impl<'a> TableFacts<'a> {
    pub(super) fn new(schema: &'a Schema, model: &'a Model<'a>, table: &'a Table) -> Self {
        let checks = schema.constraints(table).filter(|constraint| {
            matches!(constraint.kind, ConstraintKind::Check) && constraint.expression.has_list()
        });
        let listed = checks.filter_map(|check| {
            let [column] = schema.mentioned(table, &check.expression)[..] else {
                return None;
            };
            Some((column, check.expression.texts().collect()))
        });
        Self {
            model,
            table,
            rows: rows(schema, model, table),
            listed: listed.collect(),
        }
    }

    pub(super) fn column(&self, position: usize, values: &Values) -> Facts<'a> {
        let column = &self.table.columns[position];
        let domain = column.domain.element.as_deref().unwrap_or(&column.domain);
        let own = names::words(&column.name);
        let is_listed = |(listed, texts): &(usize, BTreeSet<&str>)| {
            *listed == position
                && !texts.is_empty()
                && !values.has_more
                && (values.different.keys()).all(|value| texts.contains(value.as_str()))
        };
        let framework =
            (self.model.kind(self.table)).filter(|kind| kind.value == TableKind::Framework);
        let standing = if let Some(kind) = framework {
            Some((
                Standing::Framework,
                format!("the table of a framework, {}", kind.reason),
            ))
        } else if let Some(reason) = self.model.structure(self.table, position) {
            let is_route = ends_with(&own, words::ROUTES);
            Some((
                if is_route {
                    Standing::Route
                } else {
                    Standing::Structure
                },
                reason,
            ))
        } else if values.count == 0 && self.is_unused_reference(position) {
            Some((
                Standing::Lookup,
                "the key of a polymorphic reference".to_owned(),
            ))
        } else if self.listed.iter().any(is_listed) {
            Some((Standing::Framework, "a CHECK lists the values".to_owned()))
        } else {
            None
        };
        let table = names::words(names::short_name(self.table));
        let grant = || {
            let is_serial = values.count > 0
                && values.with(|form| form == Form::Number) == values.count
                && own != ["code"];
            let is_grant =
                secrets::may_grant_access(self.table, position) && standing.is_none() && !is_serial;
            is_grant.then(|| Reasoned {
                value: SecretKind::Other,
                reason: "the name of the table suggests it".to_owned(),
            })
        };
        Facts {
            name: &column.name,
            domain,
            rows: self.rows,
            has_slug: (own == ["title"] || own == ["name"])
                && (self.table.columns.iter()).any(|other| other.name.eq_ignore_ascii_case("slug")),
            names_row: table
                .last()
                .is_some_and(|last| own == [names::singular(last)]),
            secret: self.model.secret(self.table, position).or_else(grant),
            standing: standing.map(|(value, reason)| Reasoned { value, reason }),
        }
    }

    fn is_unused_reference(&self, column: usize) -> bool {
        let open = &self.model.open;
        let found = open.binary_search_by_key(&(self.table.index, column), |open| {
            (open.table, open.column)
        });
        found.is_ok_and(|position| open[position].is_unused)
    }
}

fn rows(schema: &Schema, model: &Model<'_>, table: &Table) -> Rows {
    let own = names::words(names::short_name(table));
    let has_owners = |parent: &&Table| {
        model.is(parent, TableKind::Persons) || model.is(parent, TableKind::Tenants)
    };
    let is_owned = || {
        let mut keys = table.description.keys.foreign.iter();
        ends_with(&own, words::WRITTEN)
            || keys.any(|key| {
                schema
                    .named(&schema.syntax.plain_name(&key.table))
                    .iter()
                    .any(has_owners)
            })
            || (0..table.columns.len()).any(|column| names::names_person(table, column))
    };
    let has_column = |test: &dyn Fn(&str) -> bool| {
        let mut columns = table.columns.iter();
        columns.any(|column| column.domain.kind != TypeKind::Boolean && test(&column.name))
    };
    let is_personal = |name: &str| {
        matches!(
            ColumnName::new(name).category(),
            Some((
                Category::Structured(Kind::Email | Kind::Phone)
                    | Category::BirthDate
                    | Category::FirstName
                    | Category::LastName
                    | Category::Address,
                _
            ))
        )
    };
    match model.kind(table).map(|kind| kind.value) {
        Some(TableKind::Persons) => Rows::Persons,
        Some(TableKind::Tenants) => Rows::Organisations,
        _ if ends_with(&own, words::CATALOGUES) => Rows::Catalogue,
        _ if ends_with(&own, words::THINGS) && !has_column(&is_personal) => Rows::Things {
            is_owned: is_owned(),
        },
        Some(TableKind::Things) => Rows::Things {
            is_owned: is_owned(),
        },
        _ if ends_with(&own, names::GROUPS) => Rows::Organisations,
        // The name of a file says little about its rows.
        _ if words::names_person(&own)
            || has_column(&is_personal)
            || !schema.syntax.features().has_sql =>
        {
            Rows::Persons
        }
        _ if has_column(&|name| name.eq_ignore_ascii_case("code")) && !is_owned() => {
            Rows::Things { is_owned: true }
        }
        _ => Rows::Unknown,
    }
}
