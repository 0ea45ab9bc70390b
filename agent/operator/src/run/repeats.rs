//! Keeps a continuous run from saying the same in each round.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use common::{Error, Observer, Reporter, Warning};

/// Time after which a text is shown again.
const REMINDER_INTERVAL: Duration = Duration::from_secs(3600);
/// Maximum number of remembered texts. Further ones are shown each time.
const TEXTS_MAX: usize = 16 << 10;

/// Observer that passes on new warnings and remarks, and no progress. Hidden warnings still make a round fail.
#[derive(Clone)]
pub(super) struct WithoutRepeats {
    outer: Reporter,
    shown: Arc<Mutex<HashMap<blake3::Hash, Instant>>>,
}

impl WithoutRepeats {
    pub(super) fn new(outer: &Reporter) -> Self {
        Self {
            outer: outer.clone(),
            shown: Arc::default(),
        }
    }

    /// Lets the texts that were shown long ago appear again.
    pub(super) fn expire(&self) {
        let mut shown = self.shown.lock().expect("no panic while it is held");
        shown.retain(|_, time| time.elapsed() < REMINDER_INTERVAL);
    }

    fn is_new(&self, text: &str) -> bool {
        let hash = blake3::hash(text.as_bytes());
        let mut shown = self.shown.lock().expect("no panic while it is held");
        let is_new = !shown.contains_key(&hash);
        if is_new && shown.len() < TEXTS_MAX {
            shown.insert(hash, Instant::now());
        }
        is_new
    }
}

impl Observer for WithoutRepeats {
    fn warning(&self, warning: &Warning) -> Result<(), Error> {
        if self.is_new(&warning.text) {
            self.outer.observer().warning(warning)?;
        }
        Ok(())
    }

    fn note(&self, text: &str) {
        if self.is_new(text) {
            self.outer.note(text);
        }
    }
}
