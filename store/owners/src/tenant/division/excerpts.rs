//! Finds the rows in the excerpt of each tenant from their keys alone, and copies none.

use std::{cell::OnceCell, collections::BTreeSet, ops::Range};

use tables::schema::Schema;

use super::{
    lineage::Hashing,
    links::Links,
    numbering::{NOBODY, STRANGER, TenantNumbers},
    search::Search,
};
use crate::{PrivacyError, input::Input, subset::settled::Settled, tenant::BrokenKeys};

/// Tenant of a row that belongs to more than one.
const SEVERAL: u32 = STRANGER - 1;

pub(in crate::tenant) struct Excerpts {
    links: Links,
    /// Tenant of each row.
    tenants: OnceCell<Vec<u32>>,
}

/// Relation of a tenant to a row in its excerpt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::tenant) enum Claim {
    /// The row is the tenant's alone, or built in.
    Whole,
    /// The row belongs to several tenants. This one may be among them.
    Joint,
    None,
}

impl Excerpts {
    pub(super) fn new(links: Links) -> Self {
        Self {
            links,
            tenants: OnceCell::new(),
        }
    }

    /// Reads the keys. The rows of a table get their numbers in the last pass over it.
    pub(crate) fn read(
        input: &mut Input<'_>,
        schema: &Schema,
        settled: &Settled,
        ids: &[String],
    ) -> Result<Self, PrivacyError> {
        let mut links = Links::read(
            input,
            schema,
            settled,
            ids,
            &mut TenantNumbers::new(ids),
            Hashing::Nothing,
        )?;
        links.explain(settled, &links.with_tenant())?;
        Ok(Self::new(links))
    }

    /// Returns the numbers of the rows of each table.
    pub(in crate::tenant) fn tables(&self) -> &[Range<u32>] {
        &self.links.rows
    }

    /// Returns the rows of each of `count` tenants in ascending order, without those of shared tables.
    pub(in crate::tenant) fn search<'a>(
        &'a self,
        settled: &'a Settled,
        count: usize,
    ) -> impl Iterator<Item = Vec<u32>> {
        let mut search = Search::new(&self.links, settled);
        let roots = search.roots(count);
        (0..)
            .zip(roots)
            .map(move |(tenant, roots)| search.share(tenant, roots).rows)
    }

    pub(in crate::tenant) fn broken_keys(&self, schema: &Schema) -> BrokenKeys {
        let links = &self.links;
        let missing = (0..links.key_count as u32).filter(|&key| links.parents.of(key).is_empty());
        let orphans = missing.flat_map(|key| links.children.of(key));
        let tables = orphans.map(|&row| links.rows.partition_point(|rows| rows.end <= row));
        let mut broken = BrokenKeys::default();
        for at in BTreeSet::from_iter(tables) {
            broken.insert(&schema.tables[at]);
        }
        broken.strays.clone_from(&links.stray_tables);
        broken
    }

    pub(in crate::tenant) fn claim(&self, tenant: u32, row: u32) -> Claim {
        let owner = self.tenants.get_or_init(|| tenants_of_rows(&self.links))[row as usize];
        if owner == tenant || self.links.unowned.built_in().contains(row.into()) {
            Claim::Whole
        } else if owner == SEVERAL {
            Claim::Joint
        } else {
            Claim::None
        }
    }
}

/// Passes the tenant that each row names down to the rows that it owns.
fn tenants_of_rows(links: &Links) -> Vec<u32> {
    let mut of_rows = links.named.clone();
    let mut of_keys = vec![NOBODY; links.key_count];
    let mut pending = Vec::new();
    for root in links.roots() {
        pending.push(root);
        while let Some(row) = pending.pop() {
            for &key in links.own_keys.of(row) {
                if !add_tenant(&mut of_keys[key as usize], of_rows[row as usize]) {
                    continue;
                }
                for &child in links.children.of(key) {
                    if links.named[child as usize] == NOBODY
                        && add_tenant(&mut of_rows[child as usize], of_keys[key as usize])
                    {
                        pending.push(child);
                    }
                }
            }
        }
    }
    of_rows
}

/// Returns true if `known` has changed, which happens at most twice.
fn add_tenant(known: &mut u32, tenant: u32) -> bool {
    let new = if [NOBODY, tenant].contains(known) {
        tenant
    } else {
        SEVERAL
    };
    std::mem::replace(known, new) != new
}
