//! Limits for each client.

use std::{
    collections::HashMap,
    hash::Hash,
    sync::{Arc, Mutex, Weak},
    time::{Duration, Instant},
};

use crate::database::lock;

const WINDOW: Duration = Duration::from_secs(60);
/// Maximum number of clients in a window. Further ones count as over their limit.
const CLIENTS_MAX: usize = 1 << 14;

/// Counts events per minute.
pub(super) struct RateLimit<K> {
    limit: u32,
    window: Mutex<(Instant, HashMap<K, u32>)>,
}

impl<K: Eq + Hash> RateLimit<K> {
    pub(super) fn per_minute(limit: u32) -> Self {
        Self {
            limit,
            window: Mutex::new((Instant::now(), HashMap::new())),
        }
    }

    /// Counts an event. Returns false if the client is over its limit.
    pub(super) fn admit(&self, client: K) -> bool {
        let (start, counts) = &mut *lock(&self.window);
        if start.elapsed() > WINDOW {
            (*start, *counts) = (Instant::now(), HashMap::new());
        }
        if counts.len() == CLIENTS_MAX && !counts.contains_key(&client) {
            return false;
        }
        let count = counts.entry(client).or_default();
        *count = count.saturating_add(1);
        *count <= self.limit
    }
}

/// Counts operations in progress, by name.
#[derive(Default)]
pub(crate) struct Slots(Mutex<HashMap<String, Weak<()>>>);

impl Slots {
    /// Takes one of `limit` slots until the result is dropped.
    pub(crate) fn take(&self, name: String, limit: usize) -> Option<Arc<()>> {
        let mut taken = lock(&self.0);
        taken.retain(|_, slots| slots.strong_count() > 0);
        let slots = taken.entry(name).or_default();
        let slot = (slots.strong_count() < limit).then(|| slots.upgrade().unwrap_or_default())?;
        *slots = Arc::downgrade(&slot);
        Some(slot)
    }
}
