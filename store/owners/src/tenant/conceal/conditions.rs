//! Finds comparisons of a tenant column with the keys of other tenants.

use std::collections::{BTreeMap, BTreeSet};

use tables::{
    schema::{Piece, Schema, Statement},
    values::Type,
};

use crate::subset::{
    Scope,
    mentioned::{MentionedKeys, can_be_key},
};

pub(super) struct TenantTest<'a> {
    schema: &'a Schema,
    /// Tenant columns that are no primary keys.
    columns: BTreeMap<&'a str, &'a Type>,
    own: &'a str,
    mentioned: &'a MentionedKeys,
}

impl<'a> TenantTest<'a> {
    pub(super) fn new(schema: &'a Schema, scope: &'a Scope) -> Self {
        let own = scope.tenant.as_ref().map(|tenant| tenant.value.as_str());
        let columns = schema.tables.iter().filter_map(|table| {
            let position = scope.columns.by_table[table.index]?;
            let column = &table.columns[position];
            (table.primary != [position] && scope.value() == own)
                .then_some((column.name.as_str(), &column.domain))
        });
        Self {
            schema,
            columns: columns.collect(),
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

    /// Returns true if a piece has the key of another tenant that exists.
    pub(super) fn has_other_key(&self, piece: &Piece<'_>) -> bool {
        self.mentioned
            .get(&piece.title())
            .into_iter()
            .flatten()
            .any(|key| can_be_key(key) && !self.is_own(key))
    }

    /// Returns all values that these tests compare with the tenant. Tenants that have none of them get the same answers.
    pub(super) fn values(&self) -> BTreeSet<String> {
        let mut values = BTreeSet::from_iter(self.mentioned.values().flatten().cloned());
        for statement in self.schema.statements() {
            values.extend(self.limits(statement));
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
