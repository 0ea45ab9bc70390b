//! Names the tenants whose ids can belong to other customers in a second database.

use std::collections::BTreeSet;

use owners::tenant::{Census, Likeness};

use super::Bound;
use crate::{Error, Session, text};

/// Code of the warning.
pub const OTHER_CUSTOMERS: &str = "other-customers";

/// Tenants that are bound in another database, by their names.
#[derive(Default)]
pub struct Doubts {
    /// Empty for an export without a plan.
    plan: String,
    /// Tenants whose rows seem to be those of other customers.
    strangers: Vec<String>,
    /// Tenants whose rows show neither that they are the same customers, nor that they are others.
    unconfirmed: Vec<String>,
}

impl Doubts {
    pub(super) fn find<'a>(
        tenants: impl Iterator<Item = &'a Bound>,
        strangers: &BTreeSet<&str>,
        plan: &str,
        database: &str,
        census: &Census,
    ) -> Self {
        let mut doubts = Self {
            plan: plan.to_owned(),
            ..Self::default()
        };
        for bound in tenants.filter(|one| !one.tenant.has_left) {
            let name = bound.tenant.local_name().to_owned();
            if strangers.contains(bound.id.as_str()) {
                doubts.strangers.push(name);
            } else if bound.binding.loss.is_none() && is_unconfirmed(bound, plan, database, census)
            {
                doubts.unconfirmed.push(name);
            }
        }
        doubts
    }

    pub(crate) fn findings(&self) -> impl Iterator<Item = Error> {
        let kinds = [
            (
                &self.strangers,
                "seems to read other customers",
                "the names there differ from those in the earlier database",
            ),
            (
                &self.unconfirmed,
                "cannot tell whether it reads the right customers",
                "the rows there have too little in common with those in the other database, so the first delivery waits for `souverain tenant resume --accept-row`",
            ),
        ];
        let found = kinds.into_iter().filter(|(names, ..)| !names.is_empty());
        let reader = match self.plan.as_str() {
            "" => "the export".to_owned(),
            name => format!("the plan {name}"),
        };
        found.map(move |(names, finding, reason)| {
            let count = text::tenants(names.len());
            let examples = text::first_few(names.iter().cloned());
            Error::failed(format!(
                "{reader} {finding} for {count} ({examples}): {reason}"
            ))
            .with_hint("check the address of the database; a second shard needs its own directory with `--tenants`")
        })
    }

    pub(crate) fn report(&self, session: &Session) -> Result<(), Error> {
        self.findings().try_for_each(|finding| {
            let line = format!("{finding}; {}", finding.hint().unwrap_or_default());
            session.caution("other-customers", text::Printable(&line))
        })
    }
}

/// Returns the ids of the strangers, and those whose rows do not show that they are the same customers.
pub fn doubtful<'a>(
    tenants: impl Iterator<Item = &'a Bound> + Clone,
    census: &Census,
    likeness: impl Fn(&Bound) -> Option<Likeness>,
) -> BTreeSet<&'a str> {
    let mut ids = strangers(tenants.clone(), census, &likeness);
    let is_open =
        |one: &&Bound| matches!(likeness(one), Some(Likeness::Unknown | Likeness::Unclear));
    ids.extend(tenants.filter(is_open).map(|one| one.id.as_str()));
    ids
}

/// Returns the ids that belong to other customers in a database. If most do, the others need proof, because rows can be alike by chance.
///
/// `likeness` returns `None` for a tenant to which the database is not new.
pub(super) fn strangers<'a>(
    tenants: impl IntoIterator<Item = &'a Bound>,
    census: &Census,
    likeness: impl Fn(&Bound) -> Option<Likeness>,
) -> BTreeSet<&'a str> {
    let mut certain = BTreeSet::new();
    let mut unproven = Vec::new();
    let mut count = 0;
    for bound in tenants.into_iter().filter(|one| census.has(&one.id)) {
        count += 1;
        match likeness(bound) {
            Some(Likeness::Stranger) => certain.extend([bound.id.as_str()]),
            Some(Likeness::Proven) | None => {}
            Some(_) => unproven.push(bound.id.as_str()),
        }
    }
    if certain.len() * 2 > count {
        certain.extend(unproven);
    }
    certain
}

fn is_unconfirmed(bound: &Bound, plan: &str, database: &str, census: &Census) -> bool {
    let has_delivery = bound.has_delivery_from(plan, database);
    // The row of an ended plan is never read again, so each later rename would raise a doubt.
    let others = bound.binding.rows.iter().filter(|(name, row)| {
        let record = bound.tenant.plan(name);
        row.database != database
            && (!has_delivery || record.is_some_and(|one| one.promise.is_some()))
    });
    let displaced = bound
        .binding
        .displaced
        .iter()
        .filter(|row| row.database != database && bound.newest_ms().is_none());
    let rows = others.map(|(_, row)| row).chain(displaced);
    match census.likeness(&bound.id, rows.map(|row| &row.mark)) {
        Some(Likeness::Unknown | Likeness::Unclear) => true,
        // After a delivery, the operator has accepted this row.
        Some(Likeness::Stranger) => !has_delivery,
        Some(Likeness::Alike | Likeness::Proven) | None => false,
    }
}
