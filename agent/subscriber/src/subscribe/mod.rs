//! Subscribes a home to the deliveries of a tenant, with a ticket of the operator or at a mirror.

mod from_mirror;
pub mod timer;

use std::{
    fs::{self, File},
    io::Read,
    path::{Path, PathBuf},
};

use common::{
    Error, ErrorCode, Session,
    forget::{RuleOptions, describe_default_rules},
    init,
    input::KeyOptions,
    settings::Settings,
    subscriptions::{find, matching},
};
pub use delivery::{Address, Fingerprint, Ticket};
use delivery::{
    DeliveryError, application,
    client::Client,
    follow,
    format::{
        ticket::TicketError,
        wire::{Ask, Refusal},
    },
    subscription::{self, Subscription},
};
use protocol::{keys::ClassIdentity, log::entry::Action, text::document_kind};
use serde::Serialize;
use serde_json::json;
use snapshot::{
    home::{Home, write_private},
    keys::RecipientSet,
};
use store::file_lock::FileLock;
use system::access;
use zeroize::Zeroizing;

pub use self::from_mirror::{MirrorOptions, from_mirror};
use crate::{
    live_copy::{self, LiveOptions},
    shown_keys, subscribed_keys,
};

const IDENTITY_SIZE_MAX: usize = 64 << 10;
const MAIL_SIZE_MAX: u64 = 16 << 20;
const PENDING_WITH_KEY: &str = "with a key of the tenant, `souverain subscribe TICKET_FILE --identity FILE` needs no confirmation";
pub(crate) const PENDING_AT_MIRROR: &str = "a home that is not confirmed asks no mirror: if the server is gone, run `souverain subscribe --cancel`, \
    and then `souverain subscribe --from MIRROR --identity FILE`";

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Reach the server at this URL or multiaddr, instead of the addresses in the ticket; can be repeated
    #[arg(long, value_name = "ADDRESS")]
    pub address: Vec<Address>,
    /// Show with the identities in this file that you have a key of the tenant already; a new home takes it as its own; can be repeated
    #[arg(long = "identity", short = 'i', value_name = "FILE")]
    pub identities: Vec<PathBuf>,
    #[command(flatten)]
    pub mirrors: MirrorOptions,
    #[command(flatten)]
    pub live: LiveOptions,
    /// Rules that forget old deliveries. Without any, only those of a plan with `--every` are thinned.
    #[command(flatten)]
    pub rules: RuleOptions,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// Name of the tenant at the server.
    pub tenant: String,
    /// The operator sees the same one.
    pub fingerprint: Fingerprint,
    /// True if the operator or a subscribed node must still confirm the fingerprint.
    pub pending: bool,
    /// Key of the operator's log for the tenant.
    pub log: String,
    pub addresses: Vec<Address>,
    pub mirrors: Vec<String>,
    pub keep: Settings,
    /// The frequent deliveries that stay, if `keep` is empty and not all do.
    pub default_rules: Option<String>,
}

/// Finds the ticket in a text, such as a saved mail.
pub fn read_ticket(input: impl Read) -> Result<Ticket, Error> {
    let mut bytes = Zeroizing::new(Vec::new());
    let size = (input.take(MAIL_SIZE_MAX + 1).read_to_end(&mut bytes))
        .map_err(|cause| Error::usage("cannot read the ticket").with_cause(&cause))?;
    if size as u64 > MAIL_SIZE_MAX {
        let error = Error::usage("cannot read the ticket: the input is larger than 16 MiB");
        return Err(error.with_hint("pass only the part with the ticket"));
    }
    // A ticket is ASCII, so the text around it can have any encoding.
    let text = protocol::text::decode(&bytes)
        .unwrap_or_else(|_| Zeroizing::new(String::from_utf8_lossy(&bytes).into_owned()));
    let found = Ticket::find_all(&text).map_err(|error| match document_kind(&bytes) {
        Some(kind) if error != TicketError::LaterVersion => {
            Error::usage(format!("cannot read the ticket: the input is {kind}"))
                .with_hint("open it, and save the ticket as plain text")
        }
        _ => DeliveryError::from(error).into(),
    });
    match <[_; 1]>::try_from(found?) {
        Ok([only]) => Ok(only),
        Err(all) => {
            let names = Vec::from_iter(all.iter().map(|one| one.tenant.as_str())).join(", ");
            Err(
                Error::usage(format!("the input has several tickets: for {names}"))
                    .with_hint("pass one ticket at a time"),
            )
        }
    }
}

/// Sends the recipients of the home to the server. Creates the home if there is none, and passes it to `on_new_home`.
///
/// After a failure or a kill, the same home can use the ticket again.
pub fn run(
    session: &Session,
    ticket: &Ticket,
    options: &Options,
    on_new_home: &mut dyn FnMut(&init::Report) -> Result<(), Error>,
) -> Result<Report, Error> {
    options.check()?;
    let live = options.live.check(session)?;
    let home = open_or_create_home(session, options, on_new_home)?;
    let (recipients, _lock) = (home.default_recipients()?, lock(session, &home)?);
    let mut subscription = Subscription::new(&home, ticket, &recipients)?;
    options.apply_to(&mut subscription);
    from_mirror::change(session, &home, &mut subscription, options)?;
    session.logged(|| {
        session.log_entry.begin(&home, Action::SUBSCRIBE)?;
        let keys = KeyOptions::with_identities(&options.identities);
        apply(session, (&home, ticket, &recipients), &mut subscription, &keys)?;
        // First, so that a kill leaves no subscription without its live copies.
        live.save(session, &home, &subscription)?;
        subscription.save(home.path())?;
        let fingerprint = subscription.fingerprint.to_string();
        session
            .log_entry
            .add_subject(&subscription.digest(&home, &recipients));
        session.log_entry.add_detail("log", &subscription.log);
        session.log_entry.add_detail("fingerprint", &fingerprint);
        session.log_entry.record_success()?;
        for other in matching(&home, Some(&subscription.tenant))? {
            if other.log != subscription.log {
                session.note(format!(
                    "this home has another subscription with this name; if the new one replaces it, run `souverain subscribe --cancel --name {}`",
                    other.fingerprint
                ));
            }
        }
        Ok(Report::of(&subscription))
    })
}

/// Sends the ticket, and notes in the subscription whether the server has accepted it.
fn apply(
    session: &Session,
    (home, ticket, recipients): (&Home, &Ticket, &RecipientSet),
    subscription: &mut Subscription,
    keys: &KeyOptions,
) -> Result<(), Error> {
    let client = Client::new(home, subscription, session.progress.stop.clone())?;
    // A pipe gives its key only once.
    let mut shown = None;
    let identities = || {
        if session.has_key(keys)? {
            shown = Some(keys.load(Some(home), &session.reporter)?);
        }
        Ok::<_, Error>(shown.clone())
    };
    let is_accepted = application::apply(&client, (home, ticket, recipients), identities)?;
    subscription.is_pending = !is_accepted;
    let accepted = recipients.strings().map(str::to_owned).collect();
    subscription.keys.accept(accepted);
    if !is_accepted {
        shown_keys::try_later(subscription, keys);
        return shown_keys::warn_of_pipe(session, keys);
    }
    let unprompted = || keys.load_without_prompt(Some(home)).ok();
    let identities = || match shown {
        Some(shown) => Ok(Some(shown)),
        None if keys.identities.is_empty() => Ok(unprompted()),
        None => keys.load(Some(home), &session.reporter).map(Some),
    };
    shown_keys::try_now(session, (home, subscription, &client), keys, identities)?;
    check_log(home, subscription, &client)?;
    subscribed_keys::update(session, home, &client, subscription, unprompted)
}

/// Changes the addresses, the mirrors, the live copies or the rules of a subscription. `name` can be left out if the home has only one.
///
/// The next sync gets the earlier deliveries that the identities open. Without a new mirror or live copy, they also authorise new recipients at the server.
pub fn change(session: &Session, name: Option<&str>, options: &Options) -> Result<Report, Error> {
    options.check()?;
    let live = options.live.check(session)?;
    let home = session.open_home()?;
    let _lock = lock(session, &home)?;
    let mut subscription = find(&home, name)?;
    if !options.address.is_empty() {
        require_server(&subscription)?;
    }
    options.apply_to(&mut subscription);
    from_mirror::change(session, &home, &mut subscription, options)?;
    let keys = KeyOptions::with_identities(&options.identities);
    let asks_server = !keys.identities.is_empty()
        && options.live.into.is_empty()
        && options.mirrors.from.is_empty()
        && subscription.has_server();
    shown_keys::try_later(&mut subscription, &keys);
    subscription.save(home.path())?;
    live.save_logged(session, &home, &subscription)?;
    if asks_server {
        show_keys(session, &home, &mut subscription, &keys)
            .map_err(|error| advise_on_keys(error, &subscription, &keys))?;
        return Ok(Report::of(&subscription));
    }
    shown_keys::warn_of_pipe(session, &keys)?;
    if subscription.is_pending {
        let mut text = format!(
            "the fingerprint {} was not confirmed when this home last asked, and until it is, the home gets nothing; {PENDING_WITH_KEY}",
            subscription.fingerprint
        );
        if !subscription.mirrors.places.is_empty() {
            text = format!("{text}; {PENDING_AT_MIRROR}");
        }
        session.caution("subscription-pending", text)?;
    }
    Ok(Report::of(&subscription))
}

/// Adds the ways out to an error of [`show_keys`].
fn advise_on_keys(error: Error, subscription: &Subscription, keys: &KeyOptions) -> Error {
    let is_away = error.code() == ErrorCode::Unreachable;
    match (subscription.is_pending, is_away) {
        (true, true) => error.with_more_hints(PENDING_AT_MIRROR),
        (true, false) => error.with_more_hints(PENDING_WITH_KEY),
        (false, true) if keys.can_be_read_again() => error.with_more_hints(
            "`souverain sync` tries the key on the earlier deliveries, also at the mirrors",
        ),
        (false, _) => error,
    }
}

/// Asks the server for the earlier deliveries that the keys open, and lets them authorise the recipients of the home.
fn show_keys(
    session: &Session,
    home: &Home,
    subscription: &mut Subscription,
    keys: &KeyOptions,
) -> Result<(), Error> {
    let identities = keys.load(Some(home), &session.reporter)?;
    let client = Client::new(home, subscription, session.progress.stop.clone())?;
    let shown = || Ok(Some(identities.clone()));
    shown_keys::try_now(session, (home, subscription, &client), keys, shown)?;
    subscribed_keys::update(session, home, &client, subscription, || Some(identities))?;
    subscription.save(home.path())?;
    if let Some(problem) = subscription.key_problem() {
        return Err(Error::failed(problem.what).with_hint(problem.hint));
    }
    subscribed_keys::warn(session, home, subscription)
}

/// Lets another node of the tenant, which has used a ticket, get deliveries from the server and from this node.
///
/// Needs no server for a node that is a subscriber already.
pub fn confirm(session: &Session, name: Option<&str>, other: Fingerprint) -> Result<Report, Error> {
    let home = session.open_home()?;
    let _lock = lock(session, &home)?;
    let mut subscription = find(&home, name)?;
    let subscribers = subscription.history(home.path())?.subscribers;
    let is_subscriber = subscribers
        .iter()
        .any(|one| one.fingerprint == other && one.ended.is_none());
    if !is_subscriber {
        require_server(&subscription)?;
    }
    session.logged(|| {
        session.log_entry.begin(&home, Action::CONFIG)?;
        session
            .log_entry
            .add_detail("confirmed", &other.to_string());
        let client = Client::new(&home, &subscription, session.progress.stop.clone())?;
        match client.tell(Ask::Confirm(other)) {
            Err(
                DeliveryError::Unreachable(_)
                | DeliveryError::Refused(Refusal::Unknown | Refusal::Failed),
            ) if is_subscriber => {}
            told => told?,
        }
        subscription.mirrors.confirmed.insert(other);
        subscription.save(home.path())?;
        session.log_entry.record_success()?;
        Ok(Report::of(&subscription))
    })
}

/// Returns the subscription with a name or a fingerprint, and the number of the others. `name` can be left out if the home has only one.
pub fn describe(session: &Session, name: Option<&str>) -> Result<(Report, usize), Error> {
    let home = session.open_home()?;
    let report = Report::of(&find(&home, name)?);
    Ok((report, matching(&home, None)?.len().saturating_sub(1)))
}

/// Ends a subscription in this home. Its deliveries and the copy of the operator's log stay.
pub fn cancel(session: &Session, name: Option<&str>) -> Result<Report, Error> {
    let home = session.open_home()?;
    let _lock = lock(session, &home)?;
    let subscription = find(&home, name)?;
    session.logged(|| {
        session.log_entry.begin(&home, Action::UNSUBSCRIBE)?;
        session.log_entry.add_detail("log", &subscription.log);
        live_copy::remove_all(session, &home, &subscription)?;
        subscription.remove(home.path())?;
        session.log_entry.record_success()?;
        Ok(Report::of(&subscription))
    })
}

/// Waits until no other command changes the subscriptions of a home.
pub(crate) fn lock(session: &Session, home: &Home) -> Result<FileLock, Error> {
    let path = subscription::lock_path(home.path())?;
    session.take_lock(&path, "another command that gets deliveries")
}

fn open_or_create_home(
    session: &Session,
    options: &Options,
    on_new_home: &mut dyn FnMut(&init::Report) -> Result<(), Error>,
) -> Result<Home, Error> {
    if session.open_home_if_any()?.is_none() {
        if let [identity] = &options.identities[..] {
            adopt(identity, &session.home()?)?;
        }
        on_new_home(&init::run(session, &init::Options::default())?)?;
    }
    session.open_home()
}

fn require_server(subscription: &Subscription) -> Result<(), Error> {
    if subscription.has_server() {
        return Ok(());
    }
    Err(
        Error::failed("this home has subscribed at a mirror, so no server knows it")
            .with_hint("ask the operator for a ticket, and run `souverain subscribe TICKET_FILE`"),
    )
}

/// Puts a plain age identity where a new home takes it as its own, so that the home can open earlier deliveries.
fn adopt(identity: &Path, home: &Path) -> Result<(), Error> {
    let is_occupied = fs::read_dir(home).is_ok_and(|mut entries| entries.next().is_some());
    if is_occupied || !identity.is_file() {
        return Ok(());
    }
    let file = File::open(identity).map_err(|cause| Error::cannot_read(identity, &cause))?;
    let text = Zeroizing::new(protocol::text::read(file, IDENTITY_SIZE_MAX).unwrap_or_default());
    let mut lines = text.lines().map(str::trim);
    let first = lines.find(|line| !line.is_empty() && !line.starts_with('#'));
    if first.is_some_and(|line| line.parse::<ClassIdentity>().is_ok()) {
        access::create_private_directories(home)?;
        write_private(&home.join("identity.txt"), text.as_bytes())?;
    }
    Ok(())
}

/// Fails unless the log with the key in the ticket has the subscription. So only the real server can accept it.
fn check_log(home: &Home, subscription: &mut Subscription, client: &Client) -> Result<(), Error> {
    subscription.mirrors.since = follow::update(home.path(), subscription, client)?.1;
    let history = subscription.history(home.path())?;
    subscription
        .learned
        .update(&subscription.addresses, &history.announcements);
    match (history.subscribers.iter()).any(|one| one.fingerprint == subscription.fingerprint) {
        true => Ok(()),
        false => Err(DeliveryError::Invalid("a log without the subscription").into()),
    }
}

impl Options {
    /// Returns true if the options change nothing in a subscription.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.address.is_empty()
            && self.rules.is_empty()
            && self.live.is_empty()
            && self.identities.is_empty()
            && self.mirrors.from.is_empty()
            && self.mirrors.not_from.is_empty()
    }

    /// Comes before any effect: a new home would get another key, and the ticket would be spent on that.
    fn check(&self) -> Result<(), Error> {
        self.rules.check()?;
        KeyOptions::with_identities(&self.identities).check_identities()
    }

    fn apply_to(&self, subscription: &mut Subscription) {
        if !self.address.is_empty() {
            subscription.addresses.clone_from(&self.address);
            subscription.learned.prefer(&self.address);
        }
        let rules = &self.rules;
        let keep = [
            ("keep-last", json!(rules.keep_last)),
            ("keep-hourly", json!(rules.keep_hourly)),
            ("keep-daily", json!(rules.keep_daily)),
            ("keep-weekly", json!(rules.keep_weekly)),
            ("keep-monthly", json!(rules.keep_monthly)),
            ("keep-yearly", json!(rules.keep_yearly)),
            ("keep-within", json!(rules.keep_within.map(|age| age.0))),
            (
                "keep-tag",
                json!(rules.keep_tag.first().and(Some(&rules.keep_tag))),
            ),
        ];
        if !rules.is_empty() {
            let given = keep.into_iter().filter(|(_, value)| !value.is_null());
            subscription.keep = given.map(|(key, value)| (key.to_owned(), value)).collect();
        }
    }
}

impl Report {
    fn of(subscription: &Subscription) -> Self {
        Self {
            tenant: subscription.tenant.clone(),
            fingerprint: subscription.fingerprint,
            pending: subscription.is_pending,
            log: subscription.log.clone(),
            addresses: subscription.addresses.clone(),
            mirrors: subscription
                .mirrors
                .places
                .iter()
                .map(ToString::to_string)
                .collect(),
            keep: subscription.keep.clone(),
            default_rules: (subscription.thins && subscription.keep.is_empty())
                .then(describe_default_rules),
        }
    }
}
