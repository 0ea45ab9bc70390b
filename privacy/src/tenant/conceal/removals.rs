//! Finds the statements and the values of sequences that a copy lacks, once for all tenants that the schema treats alike.

use std::{collections::BTreeSet, sync::OnceLock};

use tables::schema::{Edit, Schema};

use super::{Hidden, Sequences, conditions::TenantTest, statements};
use crate::{PrivacyError, subset::Scope};

#[derive(Clone)]
pub(super) struct Removals {
    pub(super) edits: Vec<Edit>,
    pub(super) sequences: Sequences,
    pub(super) cautions: Vec<String>,
}

/// Result for the tenants that no statement names. Their scopes may differ only in the value of the tenant.
#[derive(Default)]
pub(crate) struct RemovalCache {
    /// See [`TenantTest::values`].
    values: OnceLock<BTreeSet<String>>,
    first: OnceLock<(Hidden, Removals)>,
}

impl Removals {
    pub(super) fn find(
        schema: &Schema,
        scope: &Scope,
        hidden: &Hidden,
    ) -> Result<Self, PrivacyError> {
        let removal = statements::remove(schema, scope, hidden)?;
        let statements = schema.statements().iter().zip(&removal.is_removed);
        let removed = statements.filter(|(_, is_removed)| **is_removed);
        let mut edits = Vec::from_iter(removed.map(|(statement, _)| statement.removal()));
        let mut cautions = removal.cautions;
        let sequences = Sequences::new(
            schema,
            scope,
            &removal.is_removed,
            &mut edits,
            &mut cautions,
        );
        Ok(Self {
            edits,
            sequences,
            cautions,
        })
    }
}

impl RemovalCache {
    /// Returns the same as [`Removals::find`].
    pub(super) fn find(
        &self,
        schema: &Schema,
        scope: &Scope,
        hidden: &Hidden,
    ) -> Result<Removals, PrivacyError> {
        if scope.own_schema.is_some() || self.is_named(&TenantTest::new(schema, scope)) {
            return Removals::find(schema, scope, hidden);
        }
        if let Some((_, known)) = self.first.get().filter(|(same, _)| same == hidden) {
            return Ok(known.clone());
        }
        let found = Removals::find(schema, scope, hidden)?;
        self.first.get_or_init(|| (hidden.clone(), found.clone()));
        Ok(found)
    }

    fn is_named(&self, tenant: &TenantTest<'_>) -> bool {
        let values = self.values.get_or_init(|| tenant.values());
        values.iter().any(|value| tenant.may_be_own(value))
    }
}
