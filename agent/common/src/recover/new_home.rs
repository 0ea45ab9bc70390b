//! `souverain recover --new-home`: makes a home that continues where the lost one stopped.

use std::path::PathBuf;

use cid::Cid;
use holders::{
    copies::{Address, CopyError, Options, Problem, Records, Settings, packs::Finder},
    in_place::Source,
    pull::Scope,
    recovery::{self, ConfirmedLog, NewHome, is_damage},
};
use network::node::Multiaddr;
use protocol::{log::entry::Action, note::VerifierKey};
use serde::Serialize;
use snapshot::{
    catalog, clock,
    federation::{Federation, Invite, Member, Role},
    home::Home,
    listing::list_if_complete,
    name::Name,
};
use store::Store;
use tlog::{OwnLog, Recorded, now_ms, open_own};

use super::{Event, OnEvent, list};
use crate::{
    Error, Session,
    input::secrets,
    peer,
    place::{Found, OTHER_HOLDER, Place},
    text::snapshots,
};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct NewHomeOptions {
    /// Create a home with all snapshots, which takes over the copies of the lost one
    #[arg(long)]
    pub new_home: bool,
    /// Recover a whole server from its state, with the homes of its tenants in this directory
    #[arg(long, value_name = "DIR", requires = "new_home", conflicts_with_all = ["name", "recovery_key"])]
    pub tenants: Option<PathBuf>,
    /// Authenticate the state with this key of the server's log, or of its log of rounds [default: with the identity]
    #[arg(long, value_name = "VKEY", requires = "tenants")]
    pub vkey: Option<VerifierKey>,
    /// Give the holder this name in the new home [default: recovered]
    #[arg(long, value_name = "NAME", requires = "new_home")]
    pub name: Option<Name>,
    /// Keep the identity out of the new home, and encrypt its exports to this recipient; can be repeated
    #[arg(long, value_name = "RECIPIENT", requires = "new_home")]
    pub to: Vec<String>,
    /// Continue the old log from the copy of the peer, with the recovery key in this file
    #[arg(long, value_name = "FILE", requires = "new_home")]
    pub recovery_key: Option<PathBuf>,
    /// Also ask the member at this address for its copy of the log; can be repeated
    #[arg(long, value_name = "MULTIADDR", requires = "recovery_key")]
    pub confirm_with: Vec<Multiaddr>,
}

#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct RecoveredHome<'a> {
    pub home: String,
    pub peer: String,
    pub recipients: Vec<&'a str>,
    pub log: String,
    pub log_continued: bool,
    pub holder: &'a str,
    pub snapshots: usize,
    pub damaged: Vec<String>,
}

impl super::Options {
    pub(super) fn make_home(
        &self,
        session: &Session,
        on_event: &mut OnEvent<'_>,
    ) -> Result<(), Error> {
        if let Some(key) = &self.home.recovery_key {
            secrets::require_file("--recovery-key", key)?;
            if self.from.peer().is_none() {
                return Err(Error::usage("only peers have a copy of the log").with_hint(
                    "pass the address of a peer with `--from`, or leave out `--recovery-key` to begin a new log",
                ));
            }
        }
        let (place, found) = self.find(session, on_event)?;
        let identities = self.restore.keys.identity_files();
        let new = NewHome::check(&session.home()?, identities, &self.home.to)?;
        let owner = found.owner()?.to_owned();
        let mut holder = self.holder(session, place.source())?;
        let confirmed = self.confirm_log(session, &new, &place, &owner)?;
        new.create()?;
        let home = session.open_home()?;
        let _lock = session.take_lock(
            &home.path().join("holders.lock"),
            "another `souverain recover`",
        )?;
        let (store, _) = Store::open_salvaging(home.path(), "recover", &session.wait_limit())?;
        let id = session.id.into_bytes();
        let log = match &self.home.recovery_key {
            Some(key) => recovery::continue_log(&home, id, confirmed, key)?,
            None => OwnLog::new(&home, id).record(now_ms(), &[])?,
        };
        session.log_entry.begin(&home, Action::RECOVER)?;
        let address = match place.source() {
            Source::Packs(_) => Finder::holder_of(&holder.address, &owner)?.0.in_log(),
            _ => holder.address.in_log(),
        };
        session.log_entry.add_holder(&address);
        let mut erasures = None;
        if let Some(newest) = found.survey.readable.last() {
            // This tells the session in which folder the erasures are.
            let newest = place.open(&newest.offer.root)?;
            erasures = session.erasures_at_holders(&newest.manifest.snapshot.node)?;
        }
        if let Some(list) = &erasures {
            list.clone().add_to(&home)?;
        }
        let damaged = fetch_all(session, (&place, &found), &store, on_event)?;
        let listed = catalog::snapshots(&store)?;
        drop(store);
        // The audit takes these for copies at the holder. An earlier run may have recovered others elsewhere.
        for snapshot in found.survey.readable.iter().rev() {
            session.log_entry.add_subject(&snapshot.offer.root);
        }
        session.log_entry.record_success()?;
        session.log_entry.begin(&home, Action::HOLDER_ADD)?;
        session.log_entry.add_holder(&address);
        add_holder(
            session,
            &home,
            (&place, &found),
            &mut holder,
            &owner,
            &damaged,
        )?;
        if let Some(list) = &erasures {
            delivery::held_erasures::note_recovered(&home, &holder, list)?;
        }
        let count = listed.len();
        let is_lost = |root: &Cid| listed.iter().all(|(other, _)| other != root);
        let lost: Vec<Cid> = damaged.into_iter().filter(is_lost).collect();
        report_home(session, &home, &log, &holder, count, &lost, on_event)?;
        if lost.is_empty() {
            return Ok(new.finish()?);
        }
        Err(
            Error::unverified(format!("cannot recover {}", snapshots(lost.len()))).with_hint(
                format!("the home has all others; before its first export, {OTHER_HOLDER}, which then sends only what is missing"),
            ),
        )
    }

    /// Returns the settings of the holder in the new home.
    fn holder(&self, session: &Session, source: &Source) -> Result<Settings, Error> {
        let (address, options) = match source {
            Source::Peer(peer) => {
                let options = Options {
                    gets_every_export: true,
                    ..Options::default()
                };
                (Address::Peer(peer.holder.peer), options)
            }
            _ => self.from.storage(session)?,
        };
        let default = || "recovered".parse().expect("a valid name");
        let name: Name = self.home.name.clone().unwrap_or_else(default);
        // An earlier run may have added a holder. If its address names a folder, the home has that of its parent.
        for other in Settings::list(&session.home()?)? {
            let folder = other.options.folder.as_deref().unwrap_or_default();
            let known = other.address.to_string();
            if other.address == address
                || format!("{}/{folder}", known.trim_end_matches('/')) == address.to_string()
            {
                return Ok(Settings {
                    name: other.name,
                    address,
                    options,
                });
            }
            if other.name == name {
                let error = Error::from(CopyError::Exists(name));
                return Err(error.with_hint("give this holder another name, with `--name NAME`"));
            }
        }
        Ok(Settings {
            name,
            address,
            options,
        })
    }

    /// Fetches the old log if it is to continue, unless an earlier run has done so.
    fn confirm_log(
        &self,
        session: &Session,
        new: &NewHome,
        place: &Place,
        owner: &str,
    ) -> Result<Option<ConfirmedLog>, Error> {
        let (Some(key), Source::Peer(first)) = (&self.home.recovery_key, place.source()) else {
            return Ok(None);
        };
        if open_own(&session.home()?)?.is_some() {
            return Ok(None);
        }
        let open = |address: &Multiaddr| {
            self.from
                .open_peer(session, std::slice::from_ref(address), &place.identities)
        };
        let others: Vec<_> = self
            .home
            .confirm_with
            .iter()
            .map(open)
            .collect::<Result<_, _>>()?;
        let peers: Vec<_> = [&**first].into_iter().chain(&others).collect();
        Ok(Some(ConfirmedLog::fetch(
            new,
            &peers,
            owner,
            key,
            &session.progress,
        )?))
    }
}

fn report_home(
    session: &Session,
    home: &Home,
    log: &Recorded,
    holder: &Settings,
    count: usize,
    lost: &[Cid],
    on_event: &mut OnEvent<'_>,
) -> Result<(), Error> {
    let recipients = home.default_recipients()?;
    let recovered = RecoveredHome {
        home: home.path().display().to_string(),
        peer: home.peer_id().to_string(),
        recipients: recipients.strings().collect(),
        log: log.vkey.to_string(),
        log_continued: log.epoch > 1,
        holder: holder.name.as_str(),
        snapshots: count,
        damaged: lost.iter().map(Cid::to_string).collect(),
    };
    on_event(Event::Recovered(&recovered))?;
    session.note(match (recovered.log_continued, &holder.address) {
        (true, _) => "The old log continues, with a new key.",
        (false, Address::Peer(_)) => {
            "This home has begun a new log, because `--recovery-key` was not passed."
        }
        (false, _) => "This home has begun a new log, because directories and buckets hold no log.",
    });
    let key = home.log_recovery_path(log.epoch);
    session.note(format!(
        "Its new recovery key is {}: move it offline.",
        key.display()
    ));
    if matches!(holder.address, Address::Peer(_)) {
        session.note("For new copies, send `souverain peer invite` to the holder, who runs `souverain peer add INVITE --replaces NAME`.");
    }
    session.note("Add your plans again, and set `--keep-at-least` again with `souverain copy add`: no settings are taken from a holder.");
    Ok(())
}

/// Fetches and lists all readable snapshots. Returns those whose copies are damaged.
fn fetch_all(
    session: &Session,
    (place, found): (&Place, &Found),
    store: &Store,
    on_event: &mut OnEvent<'_>,
) -> Result<Vec<Cid>, Error> {
    let mut damaged: Vec<Cid> = found
        .survey
        .damaged
        .iter()
        .map(|(offer, _)| offer.root)
        .collect();
    let (mut complete, progress) = (Vec::new(), &session.progress);
    for snapshot in &found.survey.readable {
        let root = snapshot.offer.root;
        let step = session.step("fetching");
        let fetched = match place.source() {
            Source::Packs(packs) => packs.finder().fetch(&root, &Scope::Whole, store),
            Source::Peer(peer) => peer.fetch(&root, &Scope::Whole, store, progress),
            _ => unreachable!("only these kinds become holders of a new home"),
        };
        drop(step);
        place.report_problems()?;
        let problem = match fetched {
            Err(error) if is_damage(&error) => Some(error.to_string()),
            Err(error) => return Err(error.into()),
            Ok(_) => {
                list_if_complete(store, &root, &session.now(), progress)?.map(|why| why.to_string())
            }
        };
        match problem {
            Some(problem) => {
                session.warn(
                    "damaged-copy",
                    format!("the copy of {root} is damaged: {problem}"),
                )?;
                damaged.push(root);
            }
            None => {
                list::report(snapshot, on_event)?;
                complete.push(snapshot);
            }
        }
    }
    recovery::list(store, &complete)?;
    Ok(damaged)
}

/// Adds the holder to the home, with the records of its copies, and ends the log entry about that.
fn add_holder(
    session: &Session,
    home: &Home,
    (place, found): (&Place, &Found),
    holder: &mut Settings,
    owner: &str,
    damaged: &[Cid],
) -> Result<(), Error> {
    match place.source() {
        Source::Packs(packs) => packs.finder().adopt(home.path(), holder, owner)?,
        _ => holder.save(home.path())?,
    }
    place.report_problems()?;
    Records::update(home.path(), &holder.name, |records| {
        if matches!(place.source(), Source::Peer(_)) {
            let offers = found.survey.readable.iter().map(|one| &one.offer);
            for offer in offers.filter(|offer| !damaged.contains(&offer.root)) {
                records.want(&offer.root).since = offer.since;
            }
        }
        for root in damaged {
            if let Some(copy) = records.get_mut(root) {
                let (since, reason) = (clock::now(), "damaged at the recovery".to_owned());
                copy.problem = Some(Problem { since, reason });
            }
        }
    })?;
    session.log_entry.record_success()?;
    match place.source() {
        Source::Peer(peer) => add_member(session, home, &holder.name, peer.holder.clone()),
        _ => Ok(()),
    }
}

/// Adds the peer to the federation. This comes last: from now on, each log entry waits for its answer.
fn add_member(session: &Session, home: &Home, name: &Name, invite: Invite) -> Result<(), Error> {
    let member = Member {
        roles: [Role::Tenant].into(),
        name: Some(name.clone()),
        // `--to NAME` would encrypt to them.
        invite: Invite {
            recipients: Vec::new(),
            ..invite
        },
    };
    let mut federation = Federation::load(home.path())?;
    federation.insert(member.clone())?;
    peer::begin_log_entry(session, home, &member)?;
    federation.save(home)?;
    session.log_entry.record_success()
}
