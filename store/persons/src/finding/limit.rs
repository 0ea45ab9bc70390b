//! Limits the rows of a person to one tenant.
//!
//! A row without a tenant, such as the account of a user, counts for each tenant whose rows refer to it. The rows that belong
//! to it, such as its sessions, count for the same tenants.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    found::{Found, neighbours},
    map::SubjectMap,
    person,
    search::Search,
    tenants::Tenants,
};
use owners::{PrivacyError, subset::RowSet, tenant::TenantName};

/// Relation of a row to the tenant of a limited request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Claims {
    pub(crate) own: bool,
    pub(crate) others: bool,
}

impl Claims {
    pub(crate) const OWN: Self = Self {
        own: true,
        others: false,
    };

    pub(crate) fn is_empty(self) -> bool {
        self == Self::default()
    }

    /// Returns true if this changed something.
    pub(crate) fn add(&mut self, other: Self) -> bool {
        let old = *self;
        (self.own, self.others) = (old.own || other.own, old.others || other.others);
        *self != old
    }
}

impl Found {
    /// Moves the rows that an erasure for the tenant must not change from `own` to `spared` and `outside`.
    pub(crate) fn limit(&mut self, search: &mut Search<'_>) -> Result<(), PrivacyError> {
        let (mut claims, mut tenantless) = (BTreeMap::new(), RowSet::default());
        let is_member = self.is_member(search)?;
        let mut in_records = RowSet::default();
        for row in self.own.iter() {
            let mut claim = search.tenants.claims(self.graph.locate(row))?;
            if claim.is_empty() {
                tenantless.insert(row);
                // An earlier erasure for this tenant deleted its parent.
                claim.own = self.traced.orphans.contains(row);
            }
            for child in neighbours(&mut self.graph.to_children, row)? {
                if !self.own.contains(child.row) {
                    let of_child = search.tenants.claims(self.graph.locate(child.row))?;
                    self.foreign.extend(of_child.others.then_some(child.row));
                    let table = self.graph.locate(child.row).0;
                    let rule = search.map.rules[table].as_ref();
                    let is_record = search.map.has_records(table)
                        || rule.is_some_and(|rule| !rule.personal_via.is_empty());
                    in_records.extend((is_record && of_child.own).then_some(row));
                    // The records of a tenant that the person has left need only an overwritten row.
                    if tenantless.contains(row) && !(is_record && is_member && !of_child.own) {
                        claim.add(of_child);
                    }
                }
            }
            claims.insert(row, claim);
        }
        self.pass_up(&search.map, &tenantless, &mut claims)?;
        self.repeat_decisions(search, &mut claims)?;
        self.pass_down(&search.map, &tenantless, &mut claims)?;
        for (row, claim) in claims
            .into_iter()
            .filter(|(_, claim)| *claim != Claims::OWN)
        {
            self.own.remove(row);
            self.foreign.insert(row);
            match claim.own {
                true => self.spared.insert(row),
                false => self.outside.insert(row),
            }
            if claim.own && (!tenantless.contains(row) || in_records.contains(row)) {
                self.bound.insert(row);
            }
        }
        for row in self.naming.keys().copied().collect::<Vec<_>>() {
            if search.tenants.claims(self.graph.locate(row))? != Claims::OWN {
                self.naming.remove(&row);
            }
        }
        Ok(())
    }

    /// Returns the tenants that have rows of the person, or rows that name or need the person.
    pub(crate) fn tenants(
        &mut self,
        tenants: &mut Tenants,
    ) -> Result<BTreeSet<TenantName>, PrivacyError> {
        let mut found = BTreeSet::new();
        if tenants.is_empty() || tenants.is_limited() {
            return Ok(BTreeSet::new());
        }
        for row in self.own.iter() {
            let own = tenants.of(self.graph.locate(row))?;
            if own.is_empty() {
                for child in neighbours(&mut self.graph.to_children, row)? {
                    found.extend(tenants.of(self.graph.locate(child.row))?);
                }
            }
            found.extend(own);
        }
        for row in self.about.iter().chain(self.naming.keys().copied()) {
            found.extend(tenants.of(self.graph.locate(row))?);
        }
        Ok(found
            .into_iter()
            .map(|tenant| tenants.name(tenant).clone())
            .collect())
    }

    /// Returns true if the person has a membership in the tenant of the request.
    pub(crate) fn is_member(&self, search: &mut Search<'_>) -> Result<bool, PrivacyError> {
        for place in self.own.iter().map(|row| self.graph.locate(row)) {
            if search.memberships.contains(&place.0) && search.tenants.claims(place)?.own {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Gives each row the claims on the rows that need it.
    fn pass_up(
        &mut self,
        map: &SubjectMap,
        tenantless: &RowSet,
        claims: &mut BTreeMap<u64, Claims>,
    ) -> Result<(), PrivacyError> {
        let mut pending: Vec<u64> = claims.keys().copied().collect();
        while let Some(row) = pending.pop() {
            let claim = claims[&row];
            for parent in neighbours(&mut self.graph.to_parents, row)? {
                let added = match tenantless.contains(parent.row) {
                    true => claim,
                    // A row of another tenant does not become ours because ours belongs to it.
                    false => Claims {
                        own: false,
                        others: claim.others && map.is_via(parent.reference),
                    },
                };
                if claims
                    .get_mut(&parent.row)
                    .is_some_and(|known| known.add(added))
                {
                    pending.push(parent.row);
                }
            }
        }
        Ok(())
    }

    /// Gives each row without a tenant the claims on the row that it belongs to, unless only other tenants use it.
    fn pass_down(
        &mut self,
        map: &SubjectMap,
        tenantless: &RowSet,
        claims: &mut BTreeMap<u64, Claims>,
    ) -> Result<(), PrivacyError> {
        let mut pending: Vec<u64> = tenantless.iter().collect();
        while let Some(row) = pending.pop() {
            let claim = claims[&row];
            for child in neighbours(&mut self.graph.to_children, row)? {
                let inherits =
                    tenantless.contains(child.row) && map.leads_to_person(child.reference);
                let known = claims
                    .get_mut(&child.row)
                    .filter(|known| inherits && (known.own || !known.others));
                if known.is_some_and(|known| known.add(claim)) {
                    pending.push(child.row);
                }
            }
        }
        Ok(())
    }

    /// Erases or spares the same rows of persons as the live erasure, whichever tenants needed them in this state.
    fn repeat_decisions(
        &self,
        search: &mut Search<'_>,
        claims: &mut BTreeMap<u64, Claims>,
    ) -> Result<(), PrivacyError> {
        let tables = search.schema.tables.iter();
        for table in tables.filter(|table| {
            !self.person.is_spared.is_empty() && self.person.rows.contains_key(table.name())
        }) {
            Search::read(
                &mut search.input,
                &self.graph,
                table,
                &self.own,
                |number, row| {
                    if let Some(&others) = self.person.is_spared.get(&person::key(row)?)
                        && !search.tenants.is_foreign((table.index, row.number))?
                    {
                        claims.insert(number, Claims { own: true, others });
                    }
                    Ok(())
                },
            )?;
        }
        Ok(())
    }
}
