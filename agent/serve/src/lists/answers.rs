//! Keeps the answers of the lists that read the files of many homes, until anything changes.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use axum::body::Bytes;

use super::changes::Changes;
use crate::{
    database::{Database, lock},
    error::Result,
    tenants::Tenants,
};

/// Maximum number of kept answers. Further ones are computed for each request.
const ANSWERS_MAX: usize = 64;

/// Answer, with the number of the state in which its computation began.
type Slot = Arc<Mutex<Option<(u64, Bytes)>>>;

#[derive(Default)]
pub(crate) struct Answers {
    changes: Mutex<Changes>,
    /// Number of the newest state that a request has seen, and the answers by their token and address.
    slots: Mutex<(u64, HashMap<String, Slot>)>,
}

impl Answers {
    /// Returns the result of `compute`, or an earlier one for the same token and address if nothing has changed since.
    pub(crate) fn answer(
        &self,
        database: &Database,
        tenants: &Tenants,
        token_id: &str,
        address: &str,
        compute: impl FnOnce() -> Result<Bytes>,
    ) -> Result<Bytes> {
        let state = || lock(&self.changes).state(database, tenants);
        let at_arrival = state()?;
        let slot = self.slot(at_arrival, format!("{token_id} {address}"));
        // Equal requests wait for one computation.
        let mut kept = lock(&slot);
        if let Some((_, answer)) = kept.as_ref().filter(|(state, _)| *state >= at_arrival) {
            return Ok(answer.clone());
        }
        let (state, answer) = (state()?, compute()?);
        *kept = Some((state, answer.clone()));
        Ok(answer)
    }

    fn slot(&self, state: u64, key: String) -> Slot {
        let (newest, slots) = &mut *lock(&self.slots);
        if state > *newest {
            *newest = state;
            slots.retain(|_, slot| Arc::strong_count(slot) > 1);
        }
        match slots.len() < ANSWERS_MAX || slots.contains_key(&key) {
            true => slots.entry(key).or_default().clone(),
            false => Slot::default(),
        }
    }
}
