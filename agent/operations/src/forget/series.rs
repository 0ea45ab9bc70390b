//! Lets the rules count the deliveries of a plan together, although a delivery without files has fewer sources.

use std::collections::BTreeSet;

use snapshot::{
    catalog::{ListedSnapshot, SourceId},
    retention::Rules,
};

/// Gives each delivery the sources of a later good one that has all of its own. In a group by itself, it would stay for ever.
pub(super) fn widened(deliveries: &[ListedSnapshot], rules: &Rules) -> Vec<ListedSnapshot> {
    let mut widened = deliveries.to_vec();
    let mut groups: Vec<Vec<SourceId>> = Vec::new();
    for delivery in widened.iter_mut().rev() {
        let own = &delivery.record.source_ids;
        if own.is_empty() || !rules.covers(delivery) {
            continue;
        }
        let includes_own = |group: &&Vec<SourceId>| own.iter().all(|id| group.contains(id));
        if let Some(group) = groups.iter().find(includes_own) {
            delivery.record.source_ids.clone_from(group);
        } else if delivery.is_good() {
            groups.push(own.clone());
        }
    }
    widened
}

/// Lets the rules see deliveries as if they had never had some sources.
pub(super) fn remove_sources(deliveries: &mut [ListedSnapshot], retired: &BTreeSet<SourceId>) {
    for ListedSnapshot { record, .. } in deliveries {
        let mut ids = record.source_ids.iter();
        record
            .sources
            .retain(|_| ids.next().is_none_or(|id| !retired.contains(id)));
        record.source_ids.retain(|id| !retired.contains(id));
    }
}
