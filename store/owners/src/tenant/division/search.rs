//! Finds the excerpt of each tenant, as [`crate::subset::settled`] defines it.

use std::collections::BTreeSet;

use super::{
    links::{DESCENDS, INSIDE, Links, NUMBER, WITNESS},
    numbering::NOBODY,
};
use crate::{
    map::Owner,
    subset::{RowSet, paths::Path, settled::Settled},
};

/// Mark of the rows that each excerpt has.
const SHARED: u32 = u32::MAX;

const JOINT: u32 = NOBODY - 1;

/// Rows of an excerpt, without those of shared tables.
#[derive(Debug, Default)]
pub(super) struct Share {
    /// Numbers in ascending order.
    pub(super) rows: Vec<u32>,
    /// Positions in `rows` of the rows of the tenant, if it gets all of `rows` and nothing needs a check.
    pub(super) undisputed: Option<RowSet>,
}

pub(super) struct Search<'a> {
    links: &'a Links,
    /// For each row, one more than the last tenant that has reached it, or [`SHARED`].
    row_marks: Vec<u32>,
    /// For each key, the last tenant and direction in which it was followed.
    key_marks: Vec<u32>,
    /// References of the shared rows that lead to anything but one shared row.
    shared_keys: Vec<u32>,
    /// Rows in the table of labels that name no tenant. Their parents decide if they are those of others.
    unnamed_labels: Vec<u32>,
    /// Tenant of each row: [`NOBODY`] until a search finds it, and [`JOINT`] if several do.
    tenants: Vec<u32>,
    /// Persons who own no rows. The memberships of all of them would lead from one tenant to the next.
    members: RowSet,
    built_in: Vec<u32>,
}

/// State of the search for one tenant.
#[derive(Default)]
struct Visit {
    tenant: u32,
    rows: Vec<u32>,
    /// Rows that the tenant may not get, but that can be a reason to refuse its export.
    witnesses: Vec<u32>,
    is_disputed: bool,
}

impl<'a> Search<'a> {
    pub(super) fn new(links: &'a Links, settled: &Settled) -> Self {
        let tables = links.rows.iter().zip(&settled.paths);
        let shared =
            (tables.filter(|(_, path)| **path == Path::Whole)).flat_map(|(rows, _)| rows.clone());
        let mut row_marks = vec![0; links.named.len()];
        shared
            .clone()
            .for_each(|row| row_marks[row as usize] = SHARED);
        let keys = shared.flat_map(|row| links.wanted_keys.of(row)).copied();
        let mut shared_keys: Vec<u32> = keys
            .filter(|key| !matches!(links.parents.of(key & NUMBER), [row] if row_marks[*row as usize] == SHARED))
            .collect();
        shared_keys.sort_unstable();
        shared_keys.dedup();
        let labels = settled
            .labels
            .filter(|&at| !settled.scope.mixes_persons(at));
        let labels = labels.into_iter().flat_map(|at| links.rows[at].clone());
        let owning = settled.map.references.iter().filter(|one| one.is_owned);
        let owning = BTreeSet::from_iter(owning.flat_map(|one| &one.parents).map(|key| key.table));
        let persons = (0..links.rows.len())
            .filter(|at| settled.scope.owner(*at) == Some(Owner::Person) && !owning.contains(at));
        Self {
            links,
            row_marks,
            tenants: vec![NOBODY; links.named.len()],
            members: persons
                .flat_map(|at| links.rows[at].clone())
                .map(u64::from)
                .collect(),
            built_in: links
                .unowned
                .built_in()
                .iter()
                .map(|row| row as u32)
                .collect(),
            key_marks: vec![0; links.key_count],
            shared_keys,
            unnamed_labels: (labels.filter(|&row| links.named[row as usize] == NOBODY)).collect(),
        }
    }

    /// Returns the rows that name each tenant.
    pub(super) fn roots(&self, tenants: usize) -> Vec<Vec<u32>> {
        let mut roots = vec![Vec::new(); tenants];
        for (row, &tenant) in (0..).zip(&self.links.named) {
            if let Some(rows) = roots.get_mut(tenant as usize) {
                rows.push(row);
            }
        }
        roots
    }

    /// Finds the excerpt of a tenant. Each tenant may be searched only once.
    pub(super) fn share(&mut self, tenant: u32, roots: Vec<u32>) -> Share {
        for &row in &roots {
            self.row_marks[row as usize] = tenant + 1;
        }
        let mut visit = Visit {
            tenant,
            is_disputed: roots.is_empty(),
            rows: roots,
            witnesses: self.unnamed_labels.clone(),
        };
        self.add_children(&mut visit);
        let own = visit.rows.len();
        for &row in &visit.rows {
            let known = &mut self.tenants[row as usize];
            *known = if *known == NOBODY { tenant } else { JOINT };
        }
        for index in 0..self.built_in.len() {
            self.add(self.built_in[index], &mut visit);
        }
        let built_in = own..visit.rows.len();
        for index in 0..self.shared_keys.len() {
            self.follow(self.shared_keys[index], &mut visit);
        }
        let mut done = 0;
        loop {
            while let Some(&row) = visit.rows.get(done) {
                let skips_owners = done >= own && self.members.contains(row.into());
                for &key in self.links.wanted_keys.of(row) {
                    // A built-in row gets no listed columns of its parents.
                    visit.is_disputed |= built_in.contains(&done) && key & WITNESS == 0;
                    if !skips_owners || key & DESCENDS == 0 {
                        self.follow(key, &mut visit);
                    }
                }
                done += 1;
            }
            for row in std::mem::take(&mut visit.witnesses) {
                self.add(row, &mut visit);
            }
            if done == visit.rows.len() {
                break;
            }
            visit.is_disputed = true;
        }
        let mut parents = visit.rows[own..].to_vec();
        parents.sort_unstable();
        let mut rows = visit.rows;
        // This sort is fast for the long ascending runs that the search leaves.
        rows.sort();
        rows.shrink_to_fit();
        let undisputed = (!visit.is_disputed).then(|| {
            let (mut own, mut parents) = (RowSet::default(), parents.iter().peekable());
            let positions = (0..).zip(&rows);
            own.extend(
                positions.filter_map(|(at, row)| parents.next_if_eq(&row).is_none().then_some(at)),
            );
            own
        });
        Share { rows, undisputed }
    }

    /// Returns the tables with rows of one tenant that refer to those of another, searched one.
    pub(super) fn referrers(&self, with_tenant: &RowSet) -> Vec<usize> {
        let links = self.links;
        let crosses = |row: u32| {
            let own = self.tenants[row as usize];
            let keys = links
                .wanted_keys
                .of(row)
                .iter()
                .filter(|key| **key & INSIDE != 0);
            let mut parents = keys.flat_map(|key| links.parents.of(key & NUMBER));
            own != JOINT
                && with_tenant.contains(row.into())
                && parents
                    .any(|&parent| ![own, NOBODY, JOINT].contains(&self.tenants[parent as usize]))
        };
        (0..links.rows.len())
            .filter(|&at| links.rows[at].clone().any(crosses))
            .collect()
    }

    fn add_children(&mut self, visit: &mut Visit) {
        let (links, mark, mut done) = (self.links, 2 * visit.tenant + 1, 0);
        while let Some(&row) = visit.rows.get(done) {
            done += 1;
            for &key in links.own_keys.of(row) {
                if std::mem::replace(&mut self.key_marks[key as usize], mark) == mark {
                    continue;
                }
                visit
                    .witnesses
                    .extend(links.memberships.get(&key).into_iter().flatten());
                for &child in links.children.of(key) {
                    match links.named[child as usize] {
                        NOBODY => self.add(child, visit),
                        tenant if tenant != visit.tenant => visit.witnesses.push(child),
                        _ => {}
                    }
                }
            }
        }
    }

    /// Adds the parents that a key with flags leads to.
    fn follow(&mut self, flagged: u32, visit: &mut Visit) {
        let (links, key, mark) = (self.links, flagged & NUMBER, 2 * visit.tenant + 2);
        if flagged & WITNESS != 0 {
            let is_new =
                |row: &&u32| ![SHARED, visit.tenant + 1].contains(&self.row_marks[**row as usize]);
            return visit
                .witnesses
                .extend(links.parents.of(key).iter().filter(is_new));
        }
        if std::mem::replace(&mut self.key_marks[key as usize], mark) != mark {
            let parents = links.parents.of(key);
            visit.is_disputed |= parents.len() != 1;
            parents.iter().for_each(|&row| self.add(row, visit));
        }
    }

    fn add(&mut self, row: u32, visit: &mut Visit) {
        let mark = &mut self.row_marks[row as usize];
        if *mark != SHARED && std::mem::replace(mark, visit.tenant + 1) != visit.tenant + 1 {
            // The rows that name this tenant were added first.
            visit.is_disputed |= self.links.named[row as usize] != NOBODY
                || self.links.unclear.contains(u64::from(row));
            visit.rows.push(row);
        }
    }
}
