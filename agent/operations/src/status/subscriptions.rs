//! Says whether the deliveries of each subscription arrive as promised.

use std::collections::BTreeSet;

use delivery::{
    Fingerprint, live_copy,
    periods::{OpenPromise, time},
    subscription::{self, Health, Problem, ShortPromise, Spared, Subscription},
};
use jiff::Timestamp;
use protocol::manifest::Omission;
use serde::Serialize;
use snapshot::{catalog, clock, home::Home};

use super::{Event, OnEvent};
use crate::{
    Error, Session,
    forget::subscribed::heir,
    omissions::{self},
    subscribed_keys,
    text::{Printable, first_few},
};

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Subscribed {
    pub tenant: String,
    pub fingerprint: Fingerprint,
    pub ok: bool,
    pub pending: bool,
    /// True if the operator has signed two histories.
    pub forked: bool,
    /// True if the tenant has left the service.
    pub left: bool,
    /// Newest delivery in this home, and the time of its arrival.
    pub cid: Option<String>,
    pub received: Option<Timestamp>,
    /// Time at which the server last answered.
    pub checked: Option<Timestamp>,
    pub promises: Vec<OpenPromise>,
    /// Promises of plans with `every`, which only the rounds have.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub short_promises: Vec<ShortPromise>,
    /// Error of the last attempt to get deliveries.
    pub error: Option<String>,
    pub problem: Option<String>,
    /// Key of the log of rounds, and the label under which it has the tenant.
    pub rounds_key: Option<String>,
    pub label: Option<String>,
    /// Newest round that has passed the check.
    pub round: Option<u64>,
    /// Data that the newest deliveries lack.
    pub omissions: Vec<Omission>,
    /// Plans whose newest delivery is in the operator's log, but could not be fetched.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<String>,
    pub mirrors: Vec<String>,
}

/// Warning that leaves `status` green, but that the tenant must see.
#[derive(Debug)]
pub(crate) struct Concern {
    /// Stays the same while the numbers in the text change.
    pub(crate) cause: String,
    pub(crate) text: String,
}

/// Reports each subscription, and returns the first problem.
pub(super) fn report(
    session: &Session,
    home: &Home,
    concerns: &mut Vec<Concern>,
    on_event: OnEvent<'_>,
) -> Result<Option<Error>, Error> {
    let mut first = None;
    for subscription in subscription::list(home.path())? {
        let mut remember = |code: &str, text: &str| {
            let cause = format!("{code} {}", subscription.fingerprint);
            let text = Printable(text).to_string();
            concerns.push(Concern { cause, text });
        };
        let mut warn = |code: &'static str, text: &str| {
            remember(code, text);
            session.warn(code, Printable(text))
        };
        if let Some(text) = subscribed_keys::unusable_identity(session, home, &subscription) {
            warn("identity-unusable", &text)?;
        }
        let mut health = subscription.health(home.path())?;
        let copies = live_copy::health(home.path(), &subscription)?;
        let lacking = lacking_data(&subscription, &health);
        let of_copy = copies.iter().find_map(|copy| copy.problem.clone());
        // The hint of a copy that waits says what consent deletes.
        let of_data = match (of_copy, lacking) {
            (Some(copy), Some(lacking)) => Some(Problem {
                what: format!("{}; {}", copy.what, lacking.what),
                hint: copy.hint,
            }),
            (copy, lacking) => copy.or(lacking),
        };
        health.problem = health.problem.or(of_data);
        let short_promises = subscription.short_promises(&health.promises);
        let newest = subscription.received.values().max_by_key(|one| one.seq);
        on_event(Event::Subscription(&Subscribed {
            tenant: subscription.tenant.clone(),
            fingerprint: subscription.fingerprint,
            ok: health.problem.is_none(),
            pending: subscription.is_pending,
            forked: health.is_forked,
            left: health.has_left,
            cid: newest.map(|one| one.root.clone()),
            received: newest.map(|one| time(one.time_ms)),
            checked: subscription.checked_ms.map(time),
            short_promises: short_promises.clone(),
            promises: health.promises,
            error: subscription.error.clone(),
            rounds_key: subscription.standing.log.clone(),
            label: subscription.standing.label.clone(),
            round: subscription.standing.round,
            problem: health.problem.as_ref().map(|one| one.what.clone()),
            omissions: health.omissions.clone(),
            skipped: health.skipped.clone(),
            mirrors: subscription
                .mirrors
                .places
                .iter()
                .map(ToString::to_string)
                .collect(),
        }))?;
        for copy in &copies {
            on_event(Event::LiveCopy(copy))?;
        }
        for mirror in &subscription.mirrors.places {
            session.note(Printable(&format!(
                "{} has the mirror {mirror}",
                subscription.tenant
            )));
        }
        for file in &subscription.mirrors.untried {
            session.note(Printable(&format!(
                "`souverain sync` has yet to try {} on the earlier deliveries for {}",
                file.display(),
                subscription.tenant
            )));
        }
        for ShortPromise {
            plan, due, applies, ..
        } in short_promises
        {
            if !subscription.has_server() && !applies && due <= clock::now() {
                session.note(Printable(&format!("since {due}, no mirror shows whether the plan {plan} keeps its short promise to {}; the mirror of an idle tenant changes once a day", subscription.tenant)));
            }
        }
        if let Some(text) = subscription.standing.delay(&subscription.tenant) {
            session.caution("round-unproven", Printable(&text))?;
        }
        for plan in &health.skipped {
            let text = format!(
                "this home lacks the newest delivery of the plan {plan} for {}; `souverain sync` asks again, and the operator can make a new one",
                subscription.tenant
            );
            warn("delivery-skipped", &text)?;
        }
        if let Some(first) = omissions::summarize(&health.omissions).first() {
            session.note(format!(
                "in the newest delivery for {}, {first}; `souverain show CID` lists all that is left out",
                Printable(&subscription.tenant)
            ));
        }
        if let Some(text) = earlier_loss(session, home, &subscription)? {
            remember("earlier-loss", &text);
            session.caution("earlier-loss", Printable(&text))?;
        }
        if let Some(text) = open_gaps(home, &subscription)? {
            session.note(Printable(&text));
        }
        if !health.has_left && !subscription.keys.are_wrong() {
            subscribed_keys::warn(session, home, &subscription)?;
        }
        first = first.or(health.problem);
    }
    Ok(first
        .map(|Problem { what, hint }| Error::failed(Printable(&what)).with_hint(Printable(&hint))))
}

/// Describes the missing deliveries for which the rules wait.
fn open_gaps(home: &Home, subscription: &Subscription) -> Result<Option<String>, Error> {
    if subscription.mirrors.missed.is_empty() {
        return Ok(None);
    }
    let history = subscription.history(home.path())?;
    let gaps = subscription.before_gaps(home.path(), &history).len();
    Ok((gaps > 0).then(|| format!(
        "gaps between the deliveries for {}, which could hide a loss: {gaps}; `souverain sync` asks again, and `--accept-smaller` accepts them",
        subscription.tenant
    )))
}

/// Describes the last loss that later deliveries hide.
fn earlier_loss(
    session: &Session,
    home: &Home,
    subscription: &Subscription,
) -> Result<Option<String>, Error> {
    let Some(last @ Spared { root, .. }) = subscription.earlier_losses().last() else {
        return Ok(None);
    };
    let (own, others): (Vec<_>, Vec<_>) = subscription
        .earlier_losses()
        .partition(|one| one.root == *root);
    let listed = catalog::listed(&session.open_store_to_read("status")?)?;
    let held = BTreeSet::from_iter(listed.iter().map(|one| one.root.to_string()));
    let fate = if held.contains(root) {
        "has that data, and stays until you accept".to_owned()
    } else if let Some(heir) = heir(last, &subscription.history(home.path())?, &listed) {
        format!(
            "had that data, but this home has forgotten it; the earlier {heir} stays until you accept"
        )
    } else {
        "had that data, but this home has forgotten it: accept".to_owned()
    };
    let mut text = format!(
        "an earlier delivery for {} lost data of {}; {root} {fate} the loss with `souverain sync --accept-smaller`",
        subscription.tenant,
        Spared::names(own)
    );
    let others = BTreeSet::from_iter(others.iter().map(|one| one.root.clone()));
    let others = others.intersection(&held).count();
    if others > 0 {
        text = format!("{text}; deliveries that stay for other losses: {others}");
    }
    Ok(Some(text))
}

/// Describes the data that the newest delivery lacks without an explanation, unless the tenant has accepted that.
fn lacking_data(subscription: &Subscription, health: &Health) -> Option<Problem> {
    let is_smaller = subscription.is_smaller();
    let mut lacking: Vec<String> = health.losses.iter().map(ToString::to_string).collect();
    if is_smaller || subscription.accepted.is_empty() {
        let missing = health.omissions.iter();
        lacking.extend(omissions::summarize(
            missing.filter(|one| omissions::is_loss(one)),
        ));
    }
    if is_smaller && lacking.is_empty() {
        lacking.push("a source is gone, incomplete or much smaller".to_owned());
    }

    (!lacking.is_empty()).then(|| Problem {
        what: format!(
            "in the newest delivery for {}, {}",
            subscription.tenant,
            first_few(lacking.into_iter())
        ),
        hint:
            "ask the operator; if nothing is lost, `souverain sync --accept-smaller` accepts that"
                .to_owned(),
    })
}
