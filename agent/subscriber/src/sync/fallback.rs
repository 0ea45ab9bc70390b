//! Asks the mirrors of a subscription whose server has failed, or that has none.

use std::{collections::BTreeSet, mem, rc::Rc};

use common::{Error, ErrorCode, Session, text::Printable};
use delivery::{
    mirror,
    subscription::{Mirror, Subscription},
};
use snapshot::{home::Home, keys::Identities};

use super::{Event, OnEvent, live, receive::Receiver, retention};
use crate::{further_keys::FurtherKeys, mirrors, shown_keys::Turn};

/// Kinds and texts of the warnings of one attempt. An agent does not repeat them in the next.
pub(super) type Cautions = BTreeSet<(Caution, String)>;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Caution {
    Behind,
    Skipped,
    Used,
    Unproven,
}

pub(super) struct Fallback<'a, 'e> {
    pub(super) session: &'a Session,
    pub(super) home: &'a Home,
    pub(super) subscription: &'a mut Subscription,
    /// See [`Turn::may_ask`].
    pub(super) may_ask: bool,
    pub(super) on_event: OnEvent<'e>,
}

/// Results of the mirrors so far.
#[derive(Default)]
struct Tally {
    deliveries: usize,
    /// Each mirror that has the log.
    reaches: Vec<(Mirror, mirrors::Reach)>,
    cautions: Cautions,
}

impl Fallback<'_, '_> {
    /// Asks all mirrors, because any can be behind. Succeeds if one has everything, and the server has only been unavailable.
    pub(super) fn run(
        &mut self,
        server: Option<Error>,
        reported: &mut Cautions,
    ) -> Result<(), Error> {
        let session = self.session;
        let home = Some(self.home);
        let keys = FurtherKeys::of(self.subscription);
        let mut identities = mirrors::identities(session, home, &keys.ready)?;
        let mut has_all = keys.are_ready();
        let mut tally = Tally::default();
        let mut used = Vec::new();
        let mut failures = Vec::new();
        for position in 0..self.subscription.mirrors.places.len() {
            let mut done = self.ask(position, identities.clone(), &mut tally);
            if !has_all
                && done
                    .as_ref()
                    .is_err_and(|error| error.code() == ErrorCode::WrongKey)
            {
                done = mirrors::identities(session, home, &keys.all).and_then(|all| {
                    identities = all;
                    has_all = true;
                    self.ask(position, identities.clone(), &mut tally)
                });
            }
            self.session.stop_if_interrupted()?;
            let mirror = &self.subscription.mirrors.places[position];
            match done {
                Ok(()) => used.push(mirror.to_string()),
                // The operator's signatures prove it, whoever has shown them.
                Err(error) if error.code() == ErrorCode::LogForked => return Err(error),
                Err(error) => failures.push(mirrors::failed(mirror, error)),
            }
        }
        let history = self.subscription.history(self.home.path())?;
        let Tally {
            deliveries,
            reaches,
            mut cautions,
        } = tally;
        cautions.extend(reaches.iter().filter_map(|(mirror, reach)| {
            Some((Caution::Behind, mirrors::lag(mirror, *reach, &history)?))
        }));
        // Only now, because a delivery from one mirror can show that one from another is the last before a loss.
        if deliveries > 0 && !used.is_empty() && !live::is_followed(self.home, self.subscription) {
            session.logged(|| {
                retention::forget(
                    session,
                    self.home,
                    self.subscription,
                    &history,
                    self.on_event,
                )
            })?;
        }
        let tenant = &self.subscription.tenant;
        let error = match server {
            Some(error) if !used.is_empty() && is_unavailable(&error) => {
                cautions.insert((
                    Caution::Used,
                    format!(
                        "{error}; asked the mirror {} for {tenant} instead",
                        Printable(&used.join(" and the mirror "))
                    ),
                ));
                None
            }
            None if used.is_empty() => failures.pop(),
            error => error,
        };
        cautions.extend(
            failures
                .iter()
                .map(|error| (Caution::Skipped, error.to_string())),
        );
        let earlier = mem::replace(reported, cautions);
        for (kind, text) in reported.difference(&earlier) {
            match kind {
                Caution::Behind => self.session.caution("mirror-behind", text)?,
                Caution::Skipped => self.session.caution("mirror-skipped", text)?,
                Caution::Used => self.session.caution("mirror-used", text)?,
                Caution::Unproven => self.session.caution("round-unproven", text)?,
            }
        }
        error.map_or(Ok(()), Err)?;
        (self.on_event)(Event::Complete { tenant, deliveries })?;
        super::round::verdict(self.home.path(), self.subscription)
    }

    fn ask(
        &mut self,
        position: usize,
        identities: Option<Rc<Identities>>,
        tally: &mut Tally,
    ) -> Result<(), Error> {
        let origin = self.subscription.origin().to_owned();
        let place = &mut self.subscription.mirrors.places[position];
        let view = mirrors::open(self.session, self.home, &origin, place, identities)?;
        let name = place.to_string();
        tally
            .reaches
            .push((place.clone(), mirrors::Reach::of(&view)));
        let client = &mirror::client(
            self.home,
            self.subscription,
            view,
            self.session.progress.stop.clone(),
        )?;
        let on_event = &mut |event: Event<'_>| {
            tally.deliveries += usize::from(matches!(event, Event::Received(_)));
            if matches!(event, Event::Complete { .. }) {
                return Ok(());
            }
            (self.on_event)(event)
        };
        let is_last = position + 1 == self.subscription.mirrors.places.len();
        let mut receiver = Receiver {
            turn: Turn {
                is_last,
                may_ask: self.may_ask,
            },
            retries: true,
            session: self.session,
            home: self.home,
            subscription: self.subscription,
            client,
            on_event,
        };
        self.session.logged(|| receiver.catch_up())?;
        let Subscription {
            tenant,
            standing,
            arrivals,
            ..
        } = &*self.subscription;
        if tally.deliveries > 0
            && standing.log.is_some()
            && arrivals
                .last()
                .is_some_and(|newest| newest.seq >= standing.covered)
        {
            tally.cautions.insert((Caution::Unproven, format!("the mirror {} does not show that the newest delivery for {tenant} is in a round", Printable(&name))));
        } else {
            tally.cautions.clear();
        }
        Ok(())
    }
}

/// Returns false if the server has refused the node, or has failed a check. No mirror makes up for that.
fn is_unavailable(error: &Error) -> bool {
    matches!(
        error.code(),
        ErrorCode::Unreachable | ErrorCode::Busy | ErrorCode::NoSuchSnapshot | ErrorCode::Damaged
    )
}
