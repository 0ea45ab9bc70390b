//! Tells the tenant what its deliveries lack, and takes its consent.

use std::collections::HashSet;

use common::{
    Error, Session, omissions,
    text::{Printable, short_cid},
};
use delivery::{
    TenantLog,
    rules::{Arrivals, Inspector, Lack, Series, Shortfall, is_gap, is_loss},
    subscription::Subscription,
};
use protocol::manifest::Omission;
use snapshot::{
    catalog::{self, circumstances, delivered::is_in_series},
    home::Home,
};

use super::inspect::Reader;
use crate::subscribe;

const ACCEPT: &str = "`souverain sync --accept-smaller`";

/// Changes of one series since the tenant was last told.
struct News<'a, 'r> {
    session: &'a Session,
    reader: &'a mut Reader<'r>,
    told: &'a Series,
    series: &'a Series,
    has_rules: bool,
    has_key: bool,
}

/// Reports what has changed since `told`, and then leaves out the arrivals that are no longer needed.
pub(super) fn report(
    session: &Session,
    home: &Home,
    subscription: &mut Subscription,
    history: &TenantLog,
    told: &Arrivals,
) -> Result<(), Error> {
    let store = &session.open_store_to_read("sync")?;
    let reader = &mut Reader::new(session, home, subscription, store, history);
    let tried = subscription.mirrors.wanted_from()..subscription.handled;
    let has_rules = !subscription.keep.is_empty();
    let blank = Series::default();

    for plan in subscription.arrivals.0.clone().into_keys() {
        let outstanding = subscription.arrivals.outstanding(history, &plan, &tried);
        let series = subscription.arrivals.series_mut(&plan);
        let told = told.0.get(&plan).unwrap_or(&blank);
        if series.arrivals == told.arrivals && series.gaps == told.gaps {
            continue;
        }

        let found = series.judge(reader)?;
        let mut news = News {
            session,
            reader,
            told,
            series,
            has_rules,
            has_key: home.identity_path().is_some(),
        };
        news.tell(&found)?;
        series.compact(&outstanding, reader)?;
    }
    Ok(())
}

/// Accepts all losses that the tenant can have seen. `seen` is the state before this sync.
pub(super) fn accept(
    session: &Session,
    home: &Home,
    subscription: &mut Subscription,
    seen: &Arrivals,
) -> Result<(), Error> {
    let _lock = subscribe::lock(session, home)?;
    if !subscription.reload(home.path())? {
        return Ok(());
    }
    let history = &subscription.history(home.path())?;
    let before = subscription.arrivals.clone();

    let store = &session.open_store_to_write("sync")?;
    let reader = &mut Reader::new(session, home, subscription, store, history);
    for plan in before.plans() {
        let name = subscription.series(plan);
        let seen = seen.0.get(plan).cloned().unwrap_or_default();
        let series = subscription.arrivals.series_mut(plan);
        reader.change(&name, series, |series, reader| {
            series.accept(&seen, reader)?;
            // Rules that the tenant passes to `forget` compare the rows themselves.
            let newest = series.verdict.last.and_then(|seq| history.delivery(seq));
            let held = catalog::listed(store)?;
            let own = held.iter().filter(|one| is_in_series(&one.record, &name));
            for one in own.filter(|one| newest.is_some_and(|newest| newest.root == one.root)) {
                circumstances::accept_losses(store, &one.root)?;
            }
            Ok(())
        })?;
    }
    subscription.save(home.path())?;

    let unseen: Vec<_> = subscription.arrivals.losses().collect();
    if !unseen.is_empty() {
        session.note(Printable(&format!(
            "a late delivery has only now shown the loss of data of {}; to accept that too, repeat the command",
            omissions::names(unseen.iter().copied())
        )));
    }
    let mut earlier = before.0.values().flat_map(Series::earlier_losses);
    let gaps = before.before_gaps(history, subscription.handled);
    for (applies, what) in [
        (before.is_smaller(), "the smaller delivery"),
        (
            earlier.any(|loss| !unseen.contains(&loss)),
            "the earlier losses",
        ),
        (!gaps.is_empty(), "the gaps between the deliveries"),
    ] {
        if applies {
            session.note(format!("accepted {what} for {}", subscription.tenant));
        }
    }
    Ok(())
}

impl News<'_, '_> {
    fn tell(&mut self, found: &[Shortfall]) -> Result<(), Error> {
        let mut previous = None;
        let mut named = HashSet::new();
        for arrival in &self.series.arrivals {
            let own: Vec<_> = found
                .iter()
                .filter(|one| previous < Some(one.later) && one.later <= arrival.seq)
                .collect();
            if self.is_new(arrival.seq) {
                self.tell_omissions(previous, arrival.seq, &own)?;
            }
            for shortfall in &own {
                // A table that is gone takes the size of its source with it.
                let is_explained = matches!(shortfall.lack, Lack::Size(_))
                    && own.iter().any(|one| matches!(one.lack, Lack::Rows(_)));
                // In a backlog, each later delivery lacks the same.
                let name = match &shortfall.lack {
                    Lack::Rows(loss) => Some(&loss.table.name),
                    Lack::Size(source) => Some(source),
                    _ => None,
                };
                if !is_explained
                    && self.is_news(shortfall)
                    && name.is_none_or(|name| named.insert((shortfall.earlier, name)))
                {
                    self.tell_shortfall(shortfall)?;
                }
            }
            previous = Some(arrival.seq);
        }

        let verdict = &self.series.verdict;
        let is_smaller = |seq: u64| verdict.lacking.contains(&seq) && self.is_new(seq);
        if verdict.last.is_some_and(is_smaller) {
            let held = catalog::listed(self.reader.store)?;
            let kept = verdict
                .good
                .and_then(|seq| self.reader.history.kept_for(seq, &held));
            self.session.note(match kept {
                Some(_) => format!("the last good delivery stays until you run {ACCEPT}"),
                None => {
                    format!("this home has no good delivery of the plan; {ACCEPT} accepts this one")
                }
            });
        }
        Ok(())
    }

    fn is_new(&self, seq: u64) -> bool {
        let is_same_gap = self.told.gaps.contains_key(&seq) && self.series.gaps.contains_key(&seq);
        self.told.arrival(seq).is_none() && !is_same_gap
    }

    /// Returns true for a loss in a new delivery, and for one that a late delivery has shown.
    fn is_news(&self, shortfall: &Shortfall) -> bool {
        let lacks = |series: &Series| series.verdict.lacking.contains(&shortfall.later);
        let mut losses = self.series.verdict.losses();
        let is_spared_anew = losses.any(|one| {
            Some(one.seq) == shortfall.earlier && !self.told.verdict.spared.contains(one)
        });
        self.is_new(shortfall.later) || is_spared_anew || (lacks(self.series) && !lacks(self.told))
    }

    fn tell_shortfall(&self, shortfall: &Shortfall) -> Result<(), Error> {
        let root = self.root(shortfall.later);
        let what = match &shortfall.lack {
            Lack::Rows(loss) => loss.to_string(),
            Lack::Size(name) => {
                format!("the source {name} is gone, or has less than half of its size")
            }
            Lack::Omissions => return Ok(()),
            Lack::Routine(loss) => {
                if self.has_rules && self.is_new(shortfall.later) {
                    let text = format!("{loss}; the rules keep one earlier delivery for it");
                    self.session.note(Printable(&text));
                }
                return Ok(());
            }
            Lack::Repair => return self.tell_unrepaired(shortfall),
        };

        let text = if self.is_new(shortfall.later) {
            format!("in the delivery {root}, {what}")
        } else {
            format!(
                "an older delivery has come late, and shows that in the delivery {root}, {what}"
            )
        };
        let mut losses = self.series.verdict.losses();
        if losses.any(|one| Some(one.seq) == shortfall.earlier) {
            return self.session.warn("delivery-smaller", Printable(&text));
        }
        self.session.note(Printable(&format!(
            "{text}; a later delivery has that data again"
        )));
        Ok(())
    }

    /// Says that a good delivery is no repair, because the warnings that it is smaller end with it.
    fn tell_unrepaired(&self, shortfall: &Shortfall) -> Result<(), Error> {
        let Some(earlier) = shortfall.earlier else {
            return Ok(());
        };
        let kept = self.root(earlier);
        let held = catalog::listed(self.reader.store)?;
        if held.iter().all(|one| one.root.to_string() != kept) {
            return Ok(());
        }

        let losses = self
            .series
            .verdict
            .losses()
            .filter(|one| one.seq == earlier);
        let text = format!(
            "the delivery {} is not known to have the lost data of {} again; {kept} is from before the loss, and stays until you run {ACCEPT}",
            self.root(shortfall.later),
            omissions::names(losses)
        );
        self.session.caution("earlier-loss", Printable(&text))
    }

    /// Warns of what the operator says is missing, and notes its decisions that are new since the `previous` delivery.
    fn tell_omissions(
        &mut self,
        previous: Option<u64>,
        seq: u64,
        found: &[&Shortfall],
    ) -> Result<(), Error> {
        let session = self.session;
        let all = self.reader.omissions(seq)?;
        let (losses, mut others): (Vec<_>, Vec<_>) = all.iter().partition(|one| is_loss(one));
        for text in omissions::summarize(losses) {
            let root = self
                .reader
                .history
                .delivery(seq)
                .map(|one| short_cid(&one.root));
            let text = format!("in the delivery {}, {text}", root.unwrap_or_default());
            // After the tenant's consent, only further missing files make a delivery smaller.
            if self.series.accepted.is_empty() {
                session.warn("delivery-incomplete", text)?;
            } else {
                session.note(text);
            }
        }

        // With a key, the manifest says more about them.
        others.retain(|one| !is_gap(one) || !self.has_key);
        if let Some(previous) = previous {
            let known = self.reader.contents(previous)?.unwrap_or_default();
            others.retain(|one| !known.omissions.iter().any(|known| repeats(one, known)));
        }
        for text in omissions::summarize(others) {
            session.note(text);
        }

        if !self
            .series
            .arrival(seq)
            .is_some_and(|one| one.has_omissions)
        {
            return Ok(());
        }
        let shortfall = found.iter().find(|one| one.lack == Lack::Omissions);
        let (new, known) = self
            .reader
            .gaps(shortfall.map_or(Some(seq), |one| one.earlier), seq);
        let root = self.root(seq);
        let quote = |gap: &str| format!("the operator's export of the delivery {root} says: {gap}");
        for gap in &known {
            session.note(Printable(&quote(gap)));
        }
        for gap in &new {
            session.warn("delivery-smaller", Printable(&quote(gap)))?;
        }
        Ok(())
    }

    fn root(&self, seq: u64) -> String {
        let delivery = self.reader.history.delivery(seq);
        delivery.map(|one| one.root.to_string()).unwrap_or_default()
    }
}

/// Returns true if an omission names no further table or column. The number of its rows can change every day.
fn repeats(now: &Omission, before: &Omission) -> bool {
    let has_no_new_item = || now.items.iter().all(|item| before.items.contains(item));
    (now.kind, &now.name) == (before.kind, &before.name)
        && (now.kind.has_private_items() || has_no_new_item())
}
