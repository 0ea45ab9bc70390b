//! Finds the statements and the values of sequences that a copy lacks, once for all tenants that the schema treats alike.

use std::{collections::BTreeSet, sync::OnceLock};

use tables::schema::{Edit, Schema};

use super::{
    Hidden, Sequences, code::Verdicts, conditions::TenantTest, statements, withheld::Withheld,
};
use crate::{PrivacyError, map::Map, subset::Scope};

#[derive(Clone)]
pub(super) struct Removals {
    pub(super) edits: Vec<Edit>,
    pub(super) sequences: Sequences,
    pub(super) code: Withheld,
    pub(super) cautions: Vec<String>,
}

/// Result for the tenants that no statement names. Their scopes may differ only in the value of the tenant.
#[derive(Default)]
pub struct RemovalCache {
    /// See [`TenantTest::values`].
    values: OnceLock<BTreeSet<String>>,
    verdicts: OnceLock<Verdicts>,
    first: OnceLock<(Hidden, Removals)>,
}

impl Removals {
    /// Finds only the code that stays behind, in a database that has no other tenants.
    pub(super) fn of_code(schema: &Schema, map: &Map, scope: &Scope) -> Result<Self, PrivacyError> {
        let verdicts = Verdicts::new(schema, map, &scope.columns);
        let mut is_removed = vec![false; schema.statements().len()];
        let code = Withheld::find(schema, &verdicts, |_| false, &mut is_removed)?;
        Ok(Self {
            edits: edits(schema, &is_removed, &code),
            sequences: Sequences::default(),
            code,
            cautions: Vec::new(),
        })
    }

    fn find(
        schema: &Schema,
        scope: &Scope,
        hidden: &Hidden,
        verdicts: &Verdicts,
    ) -> Result<Self, PrivacyError> {
        let removal = statements::remove(schema, scope, hidden, verdicts)?;
        let mut edits = edits(schema, &removal.is_removed, &removal.code);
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
            code: removal.code,
            cautions,
        })
    }
}

impl RemovalCache {
    /// Returns the same as [`Removals::find`].
    pub(super) fn find(
        &self,
        schema: &Schema,
        map: &Map,
        scope: &Scope,
        hidden: &Hidden,
    ) -> Result<Removals, PrivacyError> {
        let verdicts = (self.verdicts).get_or_init(|| Verdicts::new(schema, map, &scope.columns));
        if scope.own_schema.is_some() || self.is_named(&TenantTest::new(schema, scope)) {
            return Removals::find(schema, scope, hidden, verdicts);
        }
        if let Some((_, known)) = self.first.get().filter(|(same, _)| same == hidden) {
            return Ok(known.clone());
        }
        let found = Removals::find(schema, scope, hidden, verdicts)?;
        self.first.get_or_init(|| (hidden.clone(), found.clone()));
        Ok(found)
    }

    fn is_named(&self, tenant: &TenantTest<'_>) -> bool {
        let values = self.values.get_or_init(|| tenant.values());
        values.iter().any(|value| tenant.may_be_own(value))
    }
}

fn edits(schema: &Schema, is_removed: &[bool], code: &Withheld) -> Vec<Edit> {
    let statements = schema.statements().iter().zip(is_removed);
    let removed = statements.filter(|(_, is_removed)| **is_removed);
    let whole = removed.map(|(statement, _)| statement.removal());
    whole.chain(code.edits.iter().cloned()).collect()
}
