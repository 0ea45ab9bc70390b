//! Keeps the work on a schema that is the same for all tenants.

use std::sync::Arc;

use tables::schema::{Edit, Schema};

use super::conceal::RemovalCache;
use crate::{PrivacyError, map::Map, model::Model, person_columns::PersonColumns};

self_cell::self_cell!(
    struct Modelled {
        owner: Arc<Schema>,
        #[covariant]
        dependent: Model,
    }
);

/// A schema with its meaning under one map, in one state of a database.
pub(super) struct Analysis {
    modelled: Modelled,
    pub(super) common_edits: Vec<Edit>,
    pub(super) persons: Arc<[PersonColumns]>,
    pub(super) removals: RemovalCache,
}

impl Analysis {
    pub(super) fn new(schema: Schema, map: &Map) -> Result<Self, PrivacyError> {
        let modelled = Modelled::try_new(Arc::new(schema), |schema| Model::new(schema, map))?;
        let mut common_edits = modelled.borrow_owner().common_edits();
        common_edits.extend(modelled.borrow_owner().drop_generated_keys());
        Ok(Self {
            common_edits,
            persons: PersonColumns::all(modelled.borrow_owner(), modelled.borrow_dependent(), map)
                .into(),
            modelled,
            removals: RemovalCache::default(),
        })
    }

    pub(super) fn schema(&self) -> &Arc<Schema> {
        self.modelled.borrow_owner()
    }

    pub(super) fn model(&self) -> &Model<'_> {
        self.modelled.borrow_dependent()
    }
}
