//! Keeps the work on a schema that is the same for all tenants.

use std::sync::Arc;

use tables::schema::{Edit, Schema};

use super::conceal::RemovalCache;
use crate::{PrivacyError, map::Map, model::Model};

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
    pub(super) removals: RemovalCache,
}

impl Analysis {
    pub(super) fn new(schema: Schema, map: &Map) -> Result<Self, PrivacyError> {
        Ok(Self {
            common_edits: schema.common_edits(),
            modelled: Modelled::try_new(Arc::new(schema), |schema| Model::new(schema, map))?,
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
