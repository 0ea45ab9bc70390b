//! Lets the map of a plan say who the tenants are, and what they own.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::Schema;

use super::{
    PersonalTable, StoredMap,
    propose::{Records, propose},
};
use owners::{
    PrivacyError,
    map::{Map, Owner},
    model::Model,
};

impl StoredMap {
    /// Takes the tenant, the owners, the links and the uploads from the map of a plan for the same database. The patterns of
    /// the uploads must be absolute.
    pub fn follow(&mut self, plan: &Map) {
        // A request reads all tables, whatever a tenant gets of them.
        let mut owners = plan.owners.clone();
        for (patterns, owner) in [
            (&plan.exclude, Owner::Operator),
            (&plan.shared, Owner::Everybody),
            (&plan.framework, Owner::Everybody),
        ] {
            for pattern in patterns {
                if let Some(lines) = &mut owners {
                    lines.entry(pattern.clone()).or_insert(owner.into());
                }
            }
        }

        self.map.extend(Map {
            tenant: plan.tenant.clone(),
            owners,
            links: plan.links.clone(),
            references: plan.references.clone(),
            places: plan.places.clone(),
            ..Map::default()
        });
        self.plan = Some(plan.clone());
    }

    /// Iterates over the patterns in the map of the home and in that of the plan. The former can start at the folder of the map.
    pub(crate) fn uploads(&self) -> impl Iterator<Item = String> {
        let folder = self.path.parent().unwrap_or(&self.path);
        let own = self
            .map
            .uploads
            .iter()
            .map(move |text| match text.contains("://") {
                true => text.clone(),
                false => folder.join(text).to_string_lossy().into_owned(),
            });
        own.chain(self.plan.iter().flat_map(|plan| plan.uploads.clone()))
    }

    /// Returns the tables whose rules were proposed without the plan, and would delete what its map gives to tenants.
    pub(crate) fn outdated_rules(&self, schema: &Schema) -> Result<BTreeSet<String>, PrivacyError> {
        if self.plan.is_none() {
            return Ok(BTreeSet::new());
        }

        let earlier = proposed_anew(Map::parse(&self.text, &self.path)?, schema)?;
        let current = proposed_anew(self.map.clone(), schema)?;
        let deletes = |rule: &PersonalTable| !rule.via.is_empty() && rule.erase.is_none();
        let outdated = self.map.personal.iter().filter(|(name, rule)| {
            deletes(rule)
                && (earlier.get(*name)).is_some_and(|old| deletes(old) && old.via == rule.via)
                && current.get(*name).is_some_and(|new| !deletes(new))
        });
        Ok(outdated.map(|(name, _)| name.clone()).collect())
    }
}

fn proposed_anew(
    mut map: Map,
    schema: &Schema,
) -> Result<BTreeMap<String, PersonalTable>, PrivacyError> {
    map.personal.retain(|_, rule| rule.via.is_empty());
    let model = Model::new(schema, &map)?;
    let proposal = propose(&map, schema, &model, &BTreeMap::new(), Records::OfTenants)?;
    Ok(proposal.personal.into_iter().collect())
}
