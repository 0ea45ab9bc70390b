//! Subscribes at a mirror, and changes the mirrors of a subscription.

use std::{collections::BTreeSet, rc::Rc};

use common::{
    Error, ErrorCode, Session, copy::StorageOptions, init, input::KeyOptions, text::Printable,
};
use delivery::{
    DeliveryError, MirrorError, follow,
    mirror::{self, Search, View},
    subscription::{self, Mirror, Subscription},
};
use protocol::{log::entry::Action, note::VerifierKey};
use snapshot::{home::Home, keys::Identities, name::Name};

use super::{Options, Report};
use crate::{
    further_keys::{self, FurtherKeys},
    mirrors, shown_keys,
};

const MIRRORS_MAX: usize = 16;
/// Name of a subscription at a bucket of an earlier release, which does not state that of the tenant.
const DEFAULT_NAME: &str = "tenant";

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct MirrorOptions {
    /// Get deliveries from this mirror when no server answers: another node, a directory, a bucket, kubo:URL, https://GATEWAY/ipfs/CID or ipfs://CID; can be repeated
    // Parsed later: clap prints values that it rejects, and this one can contain a password.
    #[arg(long, value_name = "MIRROR")]
    pub from: Vec<String>,
    /// Stop using this mirror; can be repeated
    #[arg(long, value_name = "MIRROR")]
    pub not_from: Vec<String>,
    /// Take only the operator's log with this key from the mirror
    #[arg(long, value_name = "KEY", requires = "from")]
    pub vkey: Option<VerifierKey>,
    #[command(flatten)]
    pub storage: StorageOptions,
}

/// Subscribes without a ticket and a server, or adds the mirrors to the subscription that the home has.
///
/// A home that has a subscription takes a further log only by its key. Creates the home if there is none, and passes it to `on_new_home`.
pub fn from_mirror(
    session: &Session,
    name: Option<&str>,
    options: &Options,
    on_new_home: &mut dyn FnMut(&init::Report) -> Result<(), Error>,
) -> Result<Report, Error> {
    options.rules.check()?;
    let vkey = options.mirrors.vkey.as_ref();
    let origin = vkey.map(VerifierKey::name);
    let home = session.open_home_if_any()?;
    if let Some(home) = &home
        && subscription::list(home.path())?
            .iter()
            .any(|one| origin.is_none_or(|origin| one.origin() == origin))
    {
        return super::change(session, origin.or(name), options);
    }
    if !options.address.is_empty() {
        return Err(Error::usage("`--address` needs a ticket of the operator"));
    }
    let live = options.live.check(session)?;
    let mut places = mirrors::parse(session, &options.mirrors.from, &options.mirrors.storage)?;
    let first = places
        .first_mut()
        .ok_or_else(|| Error::usage("the mirror is missing"))?;
    let keys = KeyOptions::with_identities(&options.identities);
    let identities = mirrors::identities(session, home.as_ref(), &keys)?.ok_or_else(|| {
        Error::usage("the key of the tenant is missing")
            .with_hint("pass its identity with `--identity FILE`")
    })?;
    // Before the home is created, so that it does not adopt a wrong key.
    let search = Search {
        mirror: first,
        origin,
        home: home.as_ref(),
        identities: Some(identities.clone()),
        environment: session.environment(),
        progress: &session.progress,
    };
    let view = choose(&search, &identities, name).map_err(|error| mirrors::failed(first, error))?;
    first.folder.clone_from(&view.folder);
    let stated = Some(view.head.tenant.as_str()).filter(|name| !name.is_empty());
    let tenant: Name = stated
        .or(name)
        .unwrap_or(DEFAULT_NAME)
        .parse()
        .map_err(Error::usage)?;
    let home = super::open_or_create_home(session, options, on_new_home)?;
    let _lock = super::lock(session, &home)?;
    let recipients = home.default_recipients()?;
    let mut subscription = Subscription::without_server(
        &home,
        tenant.to_string(),
        view.origin().to_owned(),
        &recipients,
    );
    options.apply_to(&mut subscription);
    session.logged(|| {
        session.log_entry.begin(&home, Action::SUBSCRIBE)?;
        let first = places.remove(0);
        take_log(session, &home, &mut subscription, view, &identities, vkey)
            .map_err(|error| mirrors::failed(&first, error))?;
        subscription.mirrors.places.push(first);
        further_keys::remember(&home, &mut subscription, &keys);
        add(session, &home, &mut subscription, places, Some(&identities))?;
        live.save(session, &home, &subscription)?;
        subscription.save(home.path())?;
        session.log_entry.add_detail("log", &subscription.log);
        session.log_entry.record_success()
    })?;
    shown_keys::warn_of_pipe(session, &keys)?;
    for file in &subscription.mirrors.identities {
        session.note(Printable(&format!(
            "the home has not taken {} as its own key: leave that file there, pass it to open deliveries, and keep a copy of it offline",
            file.display()
        )));
    }
    if vkey.is_none() {
        session.caution("mirror-unverified", format!(
            "only the mirror says that this log is the operator's, and anybody can encrypt to your key; compare {} with the key on another node, or pass that with `--vkey`", subscription.log
        ))?;
    }
    Ok(Report::of(&subscription))
}

/// Adds and removes mirrors as the options say.
pub(super) fn change(
    session: &Session,
    home: &Home,
    subscription: &mut Subscription,
    options: &Options,
) -> Result<(), Error> {
    let MirrorOptions {
        from,
        not_from,
        storage,
        ..
    } = &options.mirrors;
    for text in not_from {
        remove(session, subscription, text)?;
    }
    let keys = KeyOptions::with_identities(&options.identities);
    if !from.is_empty() || !options.live.into.is_empty() || !subscription.has_server() {
        further_keys::remember(home, subscription, &keys);
    }
    if !from.is_empty() {
        let places = mirrors::parse(session, from, storage)?;
        FurtherKeys::of(subscription).with(|further| {
            let mut keys = keys.clone();
            let given = keys.files();
            let others = further
                .identities
                .iter()
                .filter(|file| !given.contains(file));
            keys.identities.extend(others.cloned());
            let identities = mirrors::identities(session, Some(home), &keys)?;
            add(
                session,
                home,
                subscription,
                places.clone(),
                identities.as_ref(),
            )
        })?;
    }
    if subscription.mirrors.places.is_empty() && !subscription.has_server() {
        return Err(
            Error::failed("the subscription has no server, and needs its last mirror")
                .with_hint("`souverain subscribe --cancel` ends it; its deliveries stay"),
        );
    }
    Ok(())
}

/// Returns the only log at a mirror that is for the tenant. Anybody who can write there can add one, so this never guesses.
fn choose(search: &Search<'_>, identities: &Identities, name: Option<&str>) -> Result<View, Error> {
    let mut views = search.run()?;
    views.retain(|view| {
        view.head.roots.is_empty()
            || !view
                .head
                .roots
                .iter()
                .rev()
                .all(|root| view.is_for_others(root, identities))
    });
    if views.is_empty() {
        return Err(DeliveryError::from(MirrorError::WrongKey).into());
    }
    views.retain(|view| {
        name.is_none_or(|name| {
            name == view.head.tenant || name == view.origin() || view.head.tenant.is_empty()
        })
    });
    let logs: BTreeSet<_> = views
        .iter()
        .map(|view| format!("{} ({})", view.head.tenant, view.origin()))
        .collect();
    if logs.len() > 1 {
        return Err(Error::failed("it has several logs for this key")
            .with_code(ErrorCode::AmbiguousName)
            .with_hint(format!(
                "choose one with `--vkey KEY` or `--name`: {}",
                Printable(&Vec::from_iter(logs).join(", "))
            )));
    }
    Ok(views
        .into_iter()
        .next()
        .ok_or(DeliveryError::from(MirrorError::NoLog))?)
}

/// Copies and verifies the log, and finds the first delivery that is for these keys.
fn take_log(
    session: &Session,
    home: &Home,
    subscription: &mut Subscription,
    view: View,
    identities: &Identities,
    vkey: Option<&VerifierKey>,
) -> Result<(), Error> {
    let (foreign, own): (Vec<cid::Cid>, Vec<_>) = view
        .head
        .roots
        .iter()
        .partition(|root| view.is_for_others(root, identities));
    let client = mirror::client(home, subscription, view, session.progress.stop.clone())?;
    let (log, _) = follow::update(home.path(), subscription, &client)?;
    let keys = tlog::key_history(&log)?;
    if vkey.is_some_and(|vkey| keys.keys().all(|key| key != vkey)) {
        return Err(
            DeliveryError::from(MirrorError::Lacks("the entry with this key of the log")).into(),
        );
    }
    subscription.log = vkey.unwrap_or(keys.key()).to_string();
    let history = follow::history(home.path(), subscription, &log, &client)?;
    let earlier = history
        .deliveries
        .iter()
        .take_while(|one| !own.contains(&one.root));
    subscription.mirrors.since = earlier
        .filter(|one| foreign.contains(&one.root))
        .last()
        .map_or(0, |one| one.seq + 1);
    Ok(())
}

/// Tests mirrors, and adds them. Each replaces an earlier one with its address.
fn add(
    session: &Session,
    home: &Home,
    subscription: &mut Subscription,
    places: Vec<Mirror>,
    identities: Option<&Rc<Identities>>,
) -> Result<(), Error> {
    for mut place in places {
        match mirrors::open(
            session,
            home,
            subscription.origin(),
            &mut place,
            identities.cloned(),
        ) {
            Ok(view) => {
                if let Some(lag) = mirrors::lag(
                    &place,
                    mirrors::Reach::of(&view),
                    &subscription.history(home.path())?,
                ) {
                    session.caution("mirror-behind", lag)?;
                }
            }
            // Before the first delivery, no mirror has anything for this node.
            Err(error)
                if subscription.arrivals.last().is_none()
                    && matches!(error.code(), ErrorCode::NotFound | ErrorCode::WrongKey) =>
            {
                session.caution(
                    "mirror-behind",
                    format!(
                        "the mirror {} has nothing for this subscription yet",
                        Printable(&place.to_string())
                    ),
                )?;
            }
            Err(error) => return Err(mirrors::failed(&place, error)),
        }
        subscription.arrivals.reopen();
        let known = &mut subscription.mirrors.places;
        known.retain(|old| old.address != place.address);
        known.push(place);
        if known.len() > MIRRORS_MAX {
            return Err(
                Error::usage(format!("a subscription can have {MIRRORS_MAX} mirrors"))
                    .with_hint("remove one with `--not-from`"),
            );
        }
    }
    Ok(())
}

fn remove(session: &Session, subscription: &mut Subscription, text: &str) -> Result<(), Error> {
    let known = &mut subscription.mirrors.places;
    let parsed =
        mirrors::parse(session, &[text.to_owned()], &StorageOptions::default()).unwrap_or_default();
    let is_it = |old: &Mirror| {
        old.address == text
            || old.to_string() == text
            || parsed.iter().any(|one| one.address == old.address)
    };
    let position = known.iter().position(is_it).ok_or_else(|| {
        Error::failed("the subscription has no such mirror")
            .with_code(ErrorCode::NotFound)
            .with_hint("`souverain status` lists its mirrors")
    })?;
    known.remove(position);
    Ok(())
}
