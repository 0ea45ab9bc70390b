//! Names the tenants whose ids can belong to other customers in a second database.

use delivery::account::BoundRow;
use privacy::tenant::Census;

use super::Bound;
use crate::{Error, Session, text};

/// Tenants that are bound in another database, by their names.
#[derive(Default)]
pub(crate) struct Doubts {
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
        plan: &str,
        database: &str,
        census: &Census,
    ) -> Self {
        let mut doubts = Self {
            plan: plan.to_owned(),
            ..Self::default()
        };
        for bound in tenants.filter(|one| one.binding.loss.is_none()) {
            let Some(row) = census.find(&bound.id) else {
                continue;
            };
            let found = BoundRow {
                database: database.to_owned(),
                mark: row.mark,
            };
            let name = bound.tenant.local_name().to_owned();
            if bound.meets_stranger(&bound.binding, plan, &found, census) {
                doubts.strangers.push(name);
            } else if is_unconfirmed(bound, plan, &found, census) {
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
                "their rows have other names than in the database that they are bound to",
            ),
            (
                &self.unconfirmed,
                "cannot tell whether it reads the right customers",
                "their names, UUIDs and times of creation do not prove that these are their rows from another database",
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
                "{reader} {finding} under the ids of {count} ({examples}): {reason}"
            ))
            .with_hint("check the address of the database; a second shard needs its own directory with `--tenants`")
        })
    }

    pub(crate) fn warn(&self, session: &Session) -> Result<(), Error> {
        self.findings().try_for_each(|finding| {
            let line = format!("{finding}; {}", finding.hint().unwrap_or_default());
            session.caution("other-customers", text::Printable(&line))
        })
    }
}

fn is_unconfirmed(bound: &Bound, plan: &str, found: &BoundRow, census: &Census) -> bool {
    let has_delivery = bound.has_delivery_from(plan, &found.database);
    let mut others = Vec::from_iter(&bound.binding.rows);
    // The row of an ended plan is never read again, so each later rename would raise a doubt.
    others.retain(|(name, row)| {
        let record = bound.tenant.plan(name);
        row.database != found.database
            && (!has_delivery || record.is_some_and(|one| one.promise.is_some()))
    });
    let is_settled = |(_, row): &(_, &BoundRow)| {
        // Such a row is delivered only after the operator has accepted it.
        let is_accepted = has_delivery
            && row.mark.column == found.mark.column
            && census.is_stranger(&found.mark, &row.mark);
        is_accepted || census.is_same_customer(&bound.id, &found.mark, &row.mark)
    };
    !others.is_empty() && !others.iter().any(is_settled)
}
