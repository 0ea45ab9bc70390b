//! Chooses the deliveries for which a node asks a server or a mirror. Their list of deliveries saves a request for each other one.

use std::collections::{BTreeMap, HashSet};

use delivery::{
    TenantLog,
    format::wire::{Answer, Ask},
    rules::Delivery,
};

use super::receive::Receiver;

impl Receiver<'_, '_> {
    /// Returns the deliveries from an index on and the missed ones, and gives up those that a later one has replaced.
    pub(super) fn choose<'h>(&mut self, history: &'h TenantLog, from: u64) -> Vec<&'h Delivery> {
        let mirrors = &mut self.subscription.mirrors;
        let mut wanted = Vec::new();
        for one in &history.deliveries {
            if one.is_thinned {
                mirrors.lost.remove(&one.seq);
            }
            if one.seq >= from || mirrors.missed.contains(&one.seq) {
                wanted.push(one);
            }
        }
        let needs_list = |one: &&Delivery| one.is_thinned || self.may_wait(history, one);
        if !wanted.iter().any(needs_list) {
            return wanted;
        }
        let Ok(Answer::Kept(roots)) = self.client.ask(Ask::Kept) else {
            return wanted;
        };
        let roots = HashSet::<_>::from_iter(roots);
        let all = history.deliveries.iter();
        let kept = all.filter(|one| roots.contains(&one.root));
        let newest: BTreeMap<_, _> = kept.map(|one| (&one.plan, one.seq)).collect();
        wanted.retain(|one| {
            if roots.contains(&one.root) {
                return true;
            }
            if one.is_thinned && newest.get(&one.plan) > Some(&one.seq) {
                self.subscription.mirrors.missed.remove(&one.seq);
                return false;
            }
            !self.may_wait(history, one)
        });
        wanted
    }

    /// Returns true for an older delivery that was missed before, unless it is time to ask the stand-ins again.
    pub(super) fn may_wait(&self, history: &TenantLog, delivery: &Delivery) -> bool {
        let newest = self.subscription.received.get(&delivery.plan);
        self.subscription.mirrors.missed.contains(&delivery.seq)
            && newest.is_some_and(|newest| newest.seq > delivery.seq)
            && (!self.client.is_at_server() || (!self.retries && history.has_frequent()))
    }
}
