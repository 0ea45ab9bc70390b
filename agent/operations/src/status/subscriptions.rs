//! Says whether the deliveries of each subscription arrive as promised.

use std::collections::BTreeSet;

use common::{
    Error, Session,
    omissions::{self},
    text::Printable,
};
use delivery::{
    Finding, Fingerprint, Severity, TenantLog,
    periods::{OpenPromise, time},
    rules::Series,
    subscription::{self, ShortPromise, Subscription, Trouble},
};
use jiff::Timestamp;
use protocol::manifest::Omission;
use serde::Serialize;
use snapshot::{catalog, clock, home::Home};
use subscriber::subscribed_keys;

use super::{Event, Node, OnEvent, findings::Findings};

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

pub(super) fn report(
    session: &Session,
    home: &Home,
    found: &mut Findings,
    concerns: &mut Vec<Concern>,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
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
        let node = Node::read(home.path(), &subscription)?;
        let promises = subscription.promises(&node.log);
        let short_promises = subscription.short_promises(&promises, clock::now_ms());
        let skipped = skipped(&subscription, &node.log, &promises);
        let newest = subscription.arrivals.last();
        on_event(Event::Subscription(&Subscribed {
            tenant: subscription.tenant.clone(),
            fingerprint: subscription.fingerprint,
            ok: node.findings.is_empty(),
            pending: subscription.is_pending,
            forked: node.is_forked,
            left: node.log.left.is_some(),
            cid: newest.map(|one| one.root.clone()),
            received: newest.map(|one| time(one.time_ms)),
            checked: subscription.checked_ms.map(time),
            short_promises: short_promises.clone(),
            promises,
            error: subscription.error.clone(),
            rounds_key: subscription.standing.log.clone(),
            label: subscription.standing.label.clone(),
            round: subscription.standing.round,
            problem: node.findings.first().map(|one| one.text.clone()),
            omissions: node.omissions.clone(),
            skipped: skipped.clone(),
            mirrors: subscription
                .mirrors
                .places
                .iter()
                .map(ToString::to_string)
                .collect(),
        }))?;
        for copy in &node.copies {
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
        for plan in &skipped {
            let text = format!(
                "this home lacks the newest delivery of the plan {plan} for {}; `souverain sync` asks again, and the operator can make a new one",
                subscription.tenant
            );
            warn("delivery-skipped", &text)?;
            found.add(notice(
                &subscription,
                "skipped",
                text,
                "ask the server again",
                &["sync"],
            ));
        }
        if let Some(first) = omissions::summarize(&node.omissions).first() {
            session.note(format!(
                "in the newest delivery for {}, {first}; `souverain show CID` lists all that is left out",
                Printable(&subscription.tenant)
            ));
        }
        if let Some(text) = earlier_loss(session, &subscription, &node.log)? {
            remember("earlier-loss", &text);
            session.caution("earlier-loss", Printable(&text))?;
            let hint = "ask the operator, or accept the loss";
            found.add(notice(
                &subscription,
                "earlier_loss",
                text,
                hint,
                &["sync", "--accept-smaller"],
            ));
        }
        if let Some(text) = open_gaps(&subscription, &node.log) {
            session.note(Printable(&text));
            found.add(notice(
                &subscription,
                "gap",
                text,
                "ask the sources again, or accept the gaps",
                &["sync"],
            ));
        }
        if node.log.left.is_none() && !subscription.keys.are_wrong() {
            subscribed_keys::warn(session, home, &subscription)?;
        }
        // The line of the subscription has the first, and each live copy its own.
        for further in node
            .findings
            .iter()
            .skip(1)
            .filter(|one| one.cause != Trouble::LiveCopy)
        {
            session.note(Printable(&format!("{}; {}", further.text, further.hint)));
        }
        for finding in node.findings {
            let cause = finding.cause.name();
            found.add(finding.with_cause(cause));
        }
    }
    Ok(())
}

fn notice(
    subscription: &Subscription,
    cause: &'static str,
    text: String,
    hint: &str,
    command: &[&str],
) -> Finding<&'static str> {
    Finding {
        severity: Severity::Notice,
        tenants: vec![subscription.tenant.clone()],
        ..Finding::new(cause, text, hint).with_command(command)
    }
}

/// Describes the missing deliveries for which the rules wait.
fn open_gaps(subscription: &Subscription, log: &TenantLog) -> Option<String> {
    // Deliveries for which a running sync has yet to ask are no gaps.
    let gaps = subscription.arrivals.before_gaps(log, u64::MAX).len();
    (gaps > 0).then(|| format!(
        "gaps between the deliveries for {}, which could hide a loss: {gaps}; `souverain sync` asks again, and `--accept-smaller` accepts them",
        subscription.tenant
    ))
}

/// Describes the last loss that later deliveries hide.
fn earlier_loss(
    session: &Session,
    subscription: &Subscription,
    history: &TenantLog,
) -> Result<Option<String>, Error> {
    let all = subscription.arrivals.0.values();
    let losses: Vec<_> = all.flat_map(Series::earlier_losses).collect();
    let Some(last) = losses.iter().map(|loss| loss.seq).max() else {
        return Ok(None);
    };

    let listed = catalog::listed(&session.open_store_to_read("status")?)?;
    let Some(root) = history.delivery(last).map(|one| one.root) else {
        return Ok(None);
    };
    let kept = history.kept_for(last, &listed);
    let fate = match kept {
        Some(kept) if kept == root => "has that data, and stays until you accept".to_owned(),
        Some(kept) => format!(
            "had that data, but this home has forgotten it; the earlier {kept} stays until you accept"
        ),
        None => "had that data, but this home has forgotten it: accept".to_owned(),
    };
    let mut text = format!(
        "an earlier delivery for {} lost data of {}; {root} {fate} the loss with `souverain sync --accept-smaller`",
        subscription.tenant,
        omissions::names(losses.iter().copied().filter(|loss| loss.seq == last))
    );

    let others = losses
        .iter()
        .filter_map(|loss| history.kept_for(loss.seq, &listed));
    let others = others
        .filter(|other| Some(*other) != kept)
        .collect::<BTreeSet<_>>()
        .len();
    if others > 0 {
        text = format!("{text}; deliveries that stay for other losses: {others}");
    }
    Ok(Some(text))
}

/// Returns the plans with a promise whose newest delivery a sync has skipped, or failed to fetch.
fn skipped(subscription: &Subscription, log: &TenantLog, promises: &[OpenPromise]) -> Vec<String> {
    let end = match subscription.error {
        Some(_) => u64::MAX,
        None => subscription.handled,
    };
    let tried = subscription.mirrors.wanted_from()..end;
    let plans = promises.iter().map(|open| open.plan.clone());
    let is_skipped = |plan: &String| {
        subscription
            .lacking(log, plan)
            .is_some_and(|seq| tried.contains(&seq))
    };
    plans.filter(is_skipped).collect()
}
