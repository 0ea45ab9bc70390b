//! Finds comparisons of a tenant column with the keys of other tenants.

use std::collections::{BTreeMap, BTreeSet};

use tables::{
    schema::{Schema, Statement},
    values::Type,
};

use crate::subset::{Scope, mentioned::MentionedKeys};

pub(super) struct TenantTest<'a> {
    schema: &'a Schema,
    /// Tenant columns that are no primary keys.
    columns: BTreeMap<&'a str, &'a Type>,
    /// Names of the table of tenants, without its schema, and of its key.
    key: Option<(&'a str, &'a str)>,
    own: &'a str,
    mentioned: &'a MentionedKeys,
}

impl<'a> TenantTest<'a> {
    pub(super) fn new(schema: &'a Schema, scope: &'a Scope) -> Self {
        let own = scope.tenant.as_ref().map(|tenant| tenant.value.as_str());
        let columns = schema.tables.iter().filter_map(|table| {
            let position = scope.columns.by_table[table.index]?;
            let column = &table.columns[position];
            (table.primary != [position] && scope.value_in(table.index) == own)
                .then_some((column.name.as_str(), &column.domain))
        });
        let key = scope
            .columns
            .key
            .filter(|(table, _)| scope.value_in(*table) == own)
            .and_then(|(table, column)| {
                let table = &schema.tables[table];
                Some((
                    table.name().rsplit('.').next()?,
                    table.columns[column].name.as_str(),
                ))
            });
        Self {
            schema,
            columns: columns.collect(),
            key,
            own: own.unwrap_or_default(),
            mentioned: &scope.mentioned_keys,
        }
    }

    /// Returns true for a partial index, a simple view or a policy of a role that covers only the rows of other tenants.
    pub(super) fn covers_only_others(&self, statement: &Statement) -> bool {
        let values = self.limits(statement);
        values.iter().any(|value| can_be_key(value))
            && !values.iter().any(|value| self.may_be_own(value))
    }

    pub(super) fn names_others(&self, statement: &Statement) -> bool {
        self.compared(statement)
            .iter()
            .any(|value| !value.is_empty() && !self.is_own(value))
    }

    /// Returns true if the statement at a position has the key of another tenant that exists.
    pub(super) fn has_other_key(&self, statement: usize) -> bool {
        self.mentioned
            .get(&statement)
            .into_iter()
            .flatten()
            .any(|key| can_be_key(key) && !self.is_own(key))
    }

    /// Returns all values that these tests compare with the tenant. Tenants that have none of them get the same answers.
    pub(super) fn values(&self) -> BTreeSet<String> {
        let mut values = BTreeSet::from_iter(self.mentioned.values().flatten().cloned());
        for statement in self.schema.statements() {
            values.extend(self.limits(statement));
            values.extend(self.compared(statement).into_iter().map(str::to_owned));
        }
        values
    }

    pub(super) fn may_be_own(&self, value: &str) -> bool {
        // A collation that the types do not show can ignore case.
        value.eq_ignore_ascii_case(self.own) || self.is_own(value)
    }

    fn limits(&self, statement: &Statement) -> Vec<String> {
        self.schema
            .limits_of_object(statement, &|name| self.is_column(name))
    }

    fn compared<'s>(&self, statement: &'s Statement) -> Vec<&'s str> {
        let key = self
            .key
            .filter(|(table, _)| !statement.defines_columns() && statement.body.mentions(table));
        let is_column = |name: &str| {
            self.is_column(name) || key.is_some_and(|(_, key)| key.eq_ignore_ascii_case(name))
        };
        self.schema.compared_with(statement, &is_column)
    }

    fn is_column(&self, name: &str) -> bool {
        self.columns
            .keys()
            .any(|column| self.schema.syntax.is_same_name(column, name))
    }

    fn is_own(&self, value: &str) -> bool {
        value == self.own
            || self
                .columns
                .values()
                .any(|domain| domain.canonical(value) == domain.canonical(self.own))
    }
}

/// Returns false for zeros and the empty text, which usually mark rows without a tenant.
pub(super) fn can_be_key(value: &str) -> bool {
    !value.trim_matches(['0', '-']).is_empty()
}
