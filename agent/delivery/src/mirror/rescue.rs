//! Keeps the deliveries that a restored server has lost available at its encrypted mirrors.
//!
//! Only the mirrors still have their lists of tables. The server cannot decrypt these, but it can copy them to their new names.

use std::collections::{HashMap, HashSet};

use cid::Cid;
use holders::attachments::Writer;

use super::stock::Stock;
use crate::{
    format::mirror::{FILE_SIZE_MAX, Head, Item},
    rollback::LostDeliveries,
};

#[derive(Default)]
pub(super) struct Rescued {
    /// Encrypted lists, by their new names.
    pub(super) lists: HashMap<String, Vec<u8>>,
    /// Names that must stay until a later update finds the list under its new one.
    pub(super) former: Vec<String>,
}

/// Adds each lost delivery whose list of tables a holder has to the roots of a head. `salts` are those before each restore.
pub(super) fn lost_deliveries(
    stock: &Stock<'_>,
    holder: &Writer,
    head: &mut Head,
    salts: Vec<Vec<u8>>,
) -> Rescued {
    let mut rescued = Rescued::default();
    // A damaged file must not keep erasures from the mirror.
    let lost = LostDeliveries::read(stock.home).unwrap_or_default().entries;
    if lost.is_empty() {
        return rescued;
    }
    let former_heads = Vec::from_iter(salts.into_iter().map(|salt| Head {
        salt: salt.into(),
        ..Head::default()
    }));
    let mut roots = HashSet::<Cid>::from_iter(head.roots.drain(..));
    let all = &stock.history.deliveries;
    for one in all
        .iter()
        .filter(|one| lost.contains(&one.seq) && !one.is_thinned())
    {
        let item = Item::File(one.contents);
        let name = head.blinded_name(item);
        if !holder.has(&name) {
            let former = Vec::from_iter(former_heads.iter().map(|old| old.blinded_name(item)));
            let list = former
                .iter()
                .find_map(|name| holder.read(name, FILE_SIZE_MAX));
            rescued.former.extend(former);
            match list.filter(|list| !list.is_empty()) {
                Some(list) => rescued.lists.insert(name, list),
                None => continue,
            };
        }
        roots.insert(one.root);
    }
    head.roots.extend(
        all.iter()
            .map(|one| one.root)
            .filter(|root| roots.contains(root)),
    );
    rescued
}
