//! Finds the parents of a foreign key with `PERIOD`: the rows with the same key whose periods overlap that of the child.

use std::collections::HashMap;

use crate::schema::Timeline;

/// Periods of all parents of one reference, by the other parts of their key.
pub(super) struct Periods(HashMap<Vec<u8>, Versions>);

struct Versions {
    texts: Vec<String>,
    /// `None` if only the server knows the order of the bounds.
    timeline: Option<Timeline>,
}

impl Periods {
    pub(super) fn new(by_key: HashMap<Vec<u8>, Vec<String>>, can_order: bool) -> Self {
        let versions = by_key.into_iter().map(|(key, texts)| {
            let timeline = can_order.then(|| Timeline::new(&texts)).flatten();
            (key, Versions { texts, timeline })
        });
        Self(versions.collect())
    }

    /// Returns the periods of the parents of a child, and an empty text if a parent is missing. Returns `None` if that takes
    /// an order which is unknown.
    pub(super) fn of_parents<'a>(&'a self, key: &[u8], period: &'a str) -> Option<Vec<&'a str>> {
        let Some(Versions { texts, timeline }) = self.0.get(key) else {
            return Some(vec![""]);
        };
        let Some(timeline) = timeline else {
            let only = texts
                .iter()
                .find(|text| texts.len() == 1 || *text == period)?;
            return Some(vec![only]);
        };
        let (positions, is_covered) = timeline.overlapping(period)?;
        let found = positions
            .into_iter()
            .map(|position| texts[position].as_str());
        Some(found.chain((!is_covered).then_some("")).collect())
    }
}
