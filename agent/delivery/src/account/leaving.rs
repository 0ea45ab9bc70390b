//! Ends the deliveries of a tenant with a last one, and a signed statement.

use std::{collections::BTreeMap, fmt::Write, time::Duration};

use cid::Cid;
use protocol::{log::entry::Action, note::UnverifiedNote};
use snapshot::clock::now_ms;
use tlog::{
    Event,
    statement::migration::{sign_text, verifier},
};

use super::{Account, Binding, Leaving, Left, bucket};
use crate::{
    DeliveryError, Promise, TenantLog, files, format::entries::inline, periods::time,
    recap::LEAVING, rules::Delivery,
};

/// First line of the statement.
pub const DEPARTURE_HEADER: &str = "souverain departure 1";

/// Returns the peer id that has signed a statement, and its text. Returns `None` unless the signature is valid.
#[must_use]
pub fn verify_departure(statement: &[u8]) -> Option<(String, String)> {
    let note = UnverifiedNote::parse(statement).ok()?;
    let signer = str::from_utf8(statement)
        .ok()?
        .lines()
        .last()?
        .split(' ')
        .nth(1)?;
    let text = note.text_unverified().to_owned();
    note.verify(&verifier(signer).ok()?).ok()?;
    (text.lines().next() == Some(DEPARTURE_HEADER)).then(|| (signer.to_owned(), text))
}

/// Progress of a tenant that leaves.
#[derive(Clone, Debug)]
pub enum Departure {
    /// These plans must run once more. Without any, no plan has delivered.
    NeedsDelivery(Vec<String>),
    /// No receipt and no bucket confirms these last deliveries yet.
    NeedsReceipt(Vec<Cid>),
    Left(Left),
}

impl Account<'_> {
    /// Makes the next delivery of each plan the last one. A second call only changes the retrieval period.
    pub fn begin_leaving(&self, keep: Duration) -> Result<(), DeliveryError> {
        let needs_key = Binding::of_home(self.home.path())?.loss.is_none();
        if (needs_key && self.home.lacks_recipients()) || self.state()?.id.is_none() {
            return Err(DeliveryError::not_allowed(
                "cannot make a last delivery: the tenant has no id or no key",
                "`souverain tenant invite NAME --id VALUE` prints a ticket with which it sends its key",
            ));
        }
        self.change(|state| {
            if state.leaving.is_none() {
                self.record(vec![self.event(Action::CONFIG, inline(LEAVING))])?;
            }
            let (since, keep_s, left) = (self.log()?.head().size, keep.as_secs(), None);
            let new = Leaving {
                since,
                keep_s,
                saved: BTreeMap::new(),
                left,
            };
            state.leaving.get_or_insert(new).keep_s = keep_s;
            Ok(())
        })
    }

    /// Makes the newest deliveries of a leaving tenant its last ones, and ends its promises. Does nothing without a delivery.
    pub fn leave_with_newest(&self) -> Result<(), DeliveryError> {
        self.change(|state| {
            let Some(leaving) = state.leaving.as_mut().filter(|one| one.left.is_none()) else {
                return Ok(());
            };
            let deliveries = self.history()?.deliveries;
            let newest = |plan: &String| deliveries.iter().rfind(|one| one.plan == *plan);
            let last = state
                .promises
                .keys()
                .filter_map(newest)
                .chain(deliveries.last());
            let Some(since) = last.map(|one| one.seq).min() else {
                return Ok(());
            };
            leaving.since = leaving.since.min(since);
            let end = |plan: String| self.event(Action::PROMISE, Promise::subjects(None, &plan));
            self.record(
                std::mem::take(&mut state.promises)
                    .into_keys()
                    .map(end)
                    .collect(),
            )
        })
    }

    /// Signs the statement as soon as the tenant has its last deliveries. The retrieval period begins then.
    pub fn finish_leaving(&self, without_receipt: bool) -> Result<Departure, DeliveryError> {
        self.change(|state| {
            let leaving = state.leaving.as_mut().ok_or_else(|| {
                let hint = "`souverain tenant leave NAME` begins with a last delivery";
                DeliveryError::not_allowed("the tenant is not leaving", hint)
            })?;
            if let Some(left) = &leaving.left {
                return Ok(Departure::Left(left.clone()));
            }
            let history = TenantLog::read_from(&self.log()?, leaving.since)?;
            let last = history.deliveries.iter().map(|one| (&one.plan, one));
            let last = BTreeMap::from_iter(last);
            let open = state
                .promises
                .keys()
                .filter(|plan| !last.contains_key(plan));
            let open = Vec::from_iter(open.cloned());
            if last.is_empty() || !open.is_empty() {
                return Ok(Departure::NeedsDelivery(open));
            }
            let (mut lines, mut unconfirmed) = (String::new(), Vec::new());
            for delivery in last.values() {
                let confirmation = self.confirmation(leaving, delivery)?;
                unconfirmed.extend(confirmation.is_none().then_some(delivery.root));
                let confirmation = confirmation.as_deref().unwrap_or("unconfirmed");
                let _ = writeln!(lines, "delivery {} {confirmation}", delivery.root);
            }
            if !unconfirmed.is_empty() && !without_receipt {
                return Ok(Departure::NeedsReceipt(unconfirmed));
            }
            let kept_until_ms = now_ms().saturating_add(leaving.keep_s.saturating_mul(1000));
            let left = Left {
                kept_until_ms,
                snapshots: last.values().map(|one| one.root.to_string()).collect(),
                statement: self.sign_statement(&lines, kept_until_ms)?,
            };
            Ok(Departure::Left(leaving.left.insert(left).clone()))
        })
    }

    /// Returns the last deliveries of a tenant that leaves, as far as nothing confirms them yet.
    pub fn unconfirmed(&self) -> Result<Vec<Cid>, DeliveryError> {
        let Some(leaving) = self.state()?.leaving.filter(|one| one.left.is_none()) else {
            return Ok(Vec::new());
        };
        let mut roots = Vec::new();
        let deliveries = TenantLog::read_from(&self.log()?, leaving.since)?.deliveries;
        let last = BTreeMap::from_iter(deliveries.iter().map(|one| (&one.plan, one)));
        for delivery in last.into_values() {
            let confirmation = self.confirmation(&leaving, delivery)?;
            roots.extend(confirmation.is_none().then_some(delivery.root));
        }
        Ok(roots)
    }

    /// Records that the tenant says in the portal that it has these last deliveries. Ignores other CIDs.
    pub fn confirm_saved(&self, roots: &[String]) -> Result<(), DeliveryError> {
        self.change(|state| {
            let open = self.unconfirmed()?.into_iter().map(|root| root.to_string());
            for root in open.filter(|root| roots.contains(root)) {
                self.record(vec![Event {
                    details: vec![("saved", root.clone())],
                    ..self.event(Action::CONFIG, Vec::new())
                }])?;
                if let Some(leaving) = &mut state.leaving {
                    leaving.saved.insert(root, now_ms());
                }
            }
            Ok(())
        })
    }

    fn confirmation(
        &self,
        leaving: &Leaving,
        delivery: &Delivery,
    ) -> Result<Option<String>, DeliveryError> {
        let saved = leaving.saved.get(&delivery.root.to_string());
        Ok(match delivery.receipts.first() {
            Some(one) => Some(format!("received {} by {}", time(one.time_ms), one.node)),
            None => bucket::has_copy(self.home.path(), &delivery.root)?
                .then(|| "copied to the tenant's bucket".to_owned())
                .or(saved.map(|at| format!("saved {} according to the portal", time(*at)))),
        })
    }

    fn sign_statement(
        &self,
        deliveries: &str,
        kept_until_ms: u64,
    ) -> Result<String, DeliveryError> {
        let text = format!(
            "{DEPARTURE_HEADER}\nlog {}\ntime {}\n{deliveries}kept-until {}\n",
            tlog::key_history(&self.log()?)?.origin(),
            time(now_ms()),
            time(kept_until_ms),
        );
        let statement = sign_text(&text, self.home.node_key())?;
        let digest = files::keep(self.home.path(), statement.as_bytes())?;
        self.record(vec![self.event(Action::LEAVE, vec![digest])])?;
        Ok(statement)
    }
}
