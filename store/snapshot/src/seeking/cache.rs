//! Cache that drops the values that were used longest ago.

use std::{
    collections::{BTreeMap, HashMap},
    hash::Hash,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// Values up to a total weight. Threads that need the same value wait for the one that loads it.
pub struct Cache<K, V> {
    weight_max: u64,
    state: Mutex<State<K, V>>,
}

/// Place of a value, which is locked while the value is loaded.
type Slot<V> = Arc<Mutex<Option<Arc<V>>>>;

struct State<K, V> {
    /// Slots with the numbers of their last uses.
    slots: HashMap<K, (Slot<V>, u64)>,
    /// Keys and weights by these numbers.
    uses: BTreeMap<u64, (K, u64)>,
    weight: u64,
}

impl<K: Copy + Eq + Hash, V> Cache<K, V> {
    #[must_use]
    pub fn new(weight_max: u64) -> Self {
        let state = Mutex::new(State {
            slots: HashMap::new(),
            uses: BTreeMap::new(),
            weight: 0,
        });
        Self { weight_max, state }
    }

    /// Returns a cached value, or loads it. Errors are not cached.
    pub fn load<E>(
        &self,
        key: K,
        weight: u64,
        load: impl FnOnce() -> Result<V, E>,
    ) -> Result<Arc<V>, E> {
        let (slot, _) = self.slot(key, weight);
        let mut value = lock(&slot);
        match &*value {
            Some(value) => Ok(value.clone()),
            None => Ok(value.insert(Arc::new(load()?)).clone()),
        }
    }

    /// Makes room for a value that is needed soon. Returns false if it has room already.
    pub(super) fn reserve(&self, key: K, weight: u64) -> bool {
        self.slot(key, weight).1
    }

    pub fn clear(&self) {
        let mut state = lock(&self.state);
        state.slots.clear();
        state.uses.clear();
        state.weight = 0;
    }

    /// Returns the slot of a key, and true if it is new.
    fn slot(&self, key: K, weight: u64) -> (Slot<V>, bool) {
        let state = &mut *lock(&self.state);
        let known = state.slots.remove(&key);
        if let Some((_, weight)) = known.as_ref().and_then(|(_, used)| state.uses.remove(used)) {
            state.weight -= weight;
        }
        state.weight += weight;
        while state.weight > self.weight_max
            && let Some((_, (oldest, weight))) = state.uses.pop_first()
        {
            state.slots.remove(&oldest);
            state.weight -= weight;
        }
        let is_new = known.is_none();
        let slot = known.map_or_else(Slot::default, |(slot, _)| slot);
        let used = state.uses.last_key_value().map_or(0, |(last, _)| last + 1);
        state.uses.insert(used, (key, weight));
        state.slots.insert(key, (slot.clone(), used));
        (slot, is_new)
    }
}

/// Locks a mutex whose value stays usable after a panic.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_that_was_used_longest_ago_makes_room() {
        let cache = Cache::<char, ()>::new(2);
        let is_new = ['a', 'b', 'a', 'c', 'a', 'b'].map(|key| cache.reserve(key, 1));
        assert_eq!(is_new, [true, true, false, true, false, true]);
    }

    #[test]
    fn keeps_values_but_no_errors() {
        let cache = Cache::new(1);
        let load = |result: Result<u8, ()>| cache.load('a', 1, || result).map(|value| *value);
        assert_eq!([Err(()), Ok(1), Ok(2)].map(load), [Err(()), Ok(1), Ok(1)]);
    }
}
