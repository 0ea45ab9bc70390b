//! Rehearses the recovery of a server in a private directory. Signs nothing, and writes to no holder.

use std::{collections::BTreeSet, fs, path::Path, time::Instant};

use delivery::{
    account::State,
    roster::Roster,
    rounds::RoundLog,
    state::{self, Unpacked, refill},
};
use holders::{
    copies::{Address, Caller, Settings},
    holding::Recovery,
};
use protocol::note::VerifierKey;
use serde::Serialize;
use snapshot::{catalog, federation::Federation, home::Home, location};
use toml_edit::Document;

use super::{Options, scratch::Scratch};
use crate::{
    Error, ErrorCode, Session, copy,
    input::{KeyOptions, SnapshotRef},
    plans_file,
    pull::read_swarm_key,
    recover::{FromOptions, Offered, StateKeys},
};

/// Rehearsal that has passed.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Rehearsal {
    pub holder: String,
    /// Time of the state.
    pub copied: String,
    pub tenants: usize,
    pub subscribers: usize,
    pub plans: usize,
    /// Number of tenants whose newest snapshot was fetched.
    pub fetched: usize,
    /// Number of tenants whose newest snapshot is at no holder.
    pub uncopied: usize,
    /// Time until the server could have started.
    pub recovery_seconds: f64,
}

struct Drill<'a> {
    session: &'a Session,
    options: &'a Options,
    keys: StateKeys,
    /// Home of the server, if the drill runs there.
    live: Option<&'a Home>,
}

/// Returns true if the options can only mean the server: they name `latest` in its home, which has no snapshot of its own.
pub fn is_meant(session: &Session, options: &Options) -> bool {
    matches!(
        options.snapshot,
        SnapshotRef::Latest {
            source: None,
            skipped: 0
        }
    ) && options.block.len() + options.check.len() + options.check_sql.len() + options.against.len()
        == 0
        && options.statement.is_none()
        && session
            .home()
            .is_ok_and(|home| !state::holders(&home).is_empty())
        && session
            .open_store_to_read("drill")
            .is_ok_and(|store| catalog::listed(&store).is_ok_and(|all| all.is_empty()))
}

/// Recovers the server from each holder of its state, or from those in `options.from`. Goes on after one has failed.
pub fn run(
    session: &Session,
    options: &Options,
    vkey: Option<&VerifierKey>,
    on_passed: &mut dyn FnMut(&Rehearsal) -> Result<(), Error>,
) -> Result<(), Error> {
    let home = session.open_home_if_any()?;
    let known = home
        .as_ref()
        .map(|home| state::holders(home.path()))
        .unwrap_or_default();
    let mut names = options.from.clone();
    if names.is_empty() {
        names.extend(known.iter().map(|one| one.name.to_string()));
    }
    if names.is_empty() && store::backing::installed().is_some() {
        return Err(Error::failed("no holder gets a copy of a shared state")
            .with_hint("back up the state database, and test these backups"));
    }
    if names.is_empty() {
        return Err(Error::failed("no holder has the state of a server in this home")
            .with_hint("give a plan with `--each-tenant` a directory or bucket (Kubo gets no state) with `souverain plan set PLAN copy.to=HOLDER`, or pass `--from ADDRESS`"));
    }
    let keys = StateKeys::load(session, &keys(session, options, home.as_ref())?, vkey)?;
    let drill = Drill {
        session,
        options,
        keys,
        live: home.as_ref().filter(|_| !known.is_empty()),
    };
    let mut first = None;
    for name in &names {
        let settings = known.iter().find(|one| {
            one.name.as_str() == name
                || copy::parse_address(name).is_ok_and(|address| address == one.address)
        });
        let within = |error: Error| {
            error.within(format!(
                "cannot recover the server from {}",
                location::redact(name)
            ))
        };
        match drill.rehearse(name, settings).map_err(within) {
            Ok(rehearsal) => on_passed(&rehearsal)?,
            Err(error) if first.is_some() => session.warn("drill-failed", error)?,
            Err(error) => first = Some(error),
        }
    }
    first.map_or(Ok(()), Err)
}

fn keys(session: &Session, options: &Options, home: Option<&Home>) -> Result<KeyOptions, Error> {
    if options.keys.is_any_given() {
        return Ok(options.keys.clone());
    }
    let own = home.and_then(Home::identity_path).ok_or_else(|| {
        Error::usage("the drill has no key")
            .with_code(ErrorCode::MissingKey)
            .with_hint("pass `--identity FILE`")
    })?;
    session.note("this uses the identity in the home, which would be lost; `--identity FILE` tests your copy of it");
    Ok(KeyOptions::with_identities(&[own]))
}

impl Drill<'_> {
    fn rehearse(&self, name: &str, settings: Option<&Settings>) -> Result<Rehearsal, Error> {
        let rehearsed = self
            .open(name, settings)
            .and_then(|offered| self.recover(name, &offered));
        match (rehearsed, self.live.zip(settings)) {
            (Err(error), Some((live, settings))) if error.code() == ErrorCode::Damaged => {
                state::send_anew(live.path(), &settings.name, error.to_string())?;
                Err(error.with_hint("`souverain copy test` sends the whole state again; if this error stays, somebody else writes to its folder `state`"))
            }
            (rehearsed, _) => rehearsed,
        }
    }

    fn open(&self, name: &str, settings: Option<&Settings>) -> Result<Offered, Error> {
        let session = self.session;
        let swarm_key = self.options.swarm_key.clone();
        let Some((live, settings)) = self.live.zip(settings) else {
            return Offered::open(
                session,
                &FromOptions {
                    from: name.to_owned(),
                    swarm_key,
                    ..FromOptions::default()
                },
                &self.keys,
            );
        };
        let Address::Peer(peer) = settings.address else {
            return Offered::in_storage(
                session,
                (settings.address.clone(), settings.options.clone()),
            );
        };
        let federation = Federation::load(live.path())?;
        let addresses: Vec<_> = federation
            .members()
            .filter(|one| one.invite.peer == peer)
            .flat_map(|one| one.invite.addresses.clone())
            .collect();
        Offered::at_peer(
            session,
            Recovery::open(
                &addresses,
                &self.keys.identities,
                read_swarm_key(swarm_key)?,
                &session.progress,
            )?,
        )
    }

    fn recover(&self, name: &str, offered: &Offered) -> Result<Rehearsal, Error> {
        let began = Instant::now();
        let scratch = Scratch::create(
            &self.options.scratch()?,
            &std::env::var_os("PATH").unwrap_or_default(),
        )?;
        let server = &scratch.directory("server")?.canonicalize()?;
        let node = self.live.map(|home| home.peer_id().to_string());
        let state = offered.authenticate(self.session, &self.keys, node.as_deref(), server)?;
        if state.found.has_later_parts {
            return Err(
                Error::unverified("its newest state is unfinished, damaged or forged")
                    .with_code(ErrorCode::Damaged),
            );
        }
        let home = &server.join("home");
        let unpacked = state.unpack(self.session, home, &server.join("tenants"))?;
        unpacked.complete()?;
        let mut rehearsal = Rehearsal {
            holder: location::redact(name),
            copied: format!("{:.0}", state.found.time),
            tenants: unpacked.homes.len(),
            subscribers: 0,
            plans: Document::parse(plans_file::text(&plans_file::path(home))?)
                .map_err(|_| {
                    Error::failed("its plans.toml is invalid")
                        .with_hint("`souverain plan check` names the mistake")
                })?
                .len(),
            fetched: 0,
            uncopied: 0,
            recovery_seconds: began.elapsed().as_secs_f64(),
        };
        check_log(&Home::open(home)?)?;
        if let Some(log) = RoundLog::open(home)? {
            check_log(&Home::open(log.path())?)?;
            log.leaves()?;
        }
        self.compare(&unpacked)?;
        for path in unpacked.homes.values() {
            self.check_tenant(path, &mut rehearsal).map_err(|error| {
                error.within(format!(
                    "tenant {}",
                    path.file_name().unwrap_or_default().display()
                ))
            })?;
        }
        if rehearsal.uncopied > 0 {
            return Err(Error::failed(format!("tenants whose newest delivery is at no holder, and would be lost with the server: {}", rehearsal.uncopied)).with_hint("`souverain plan set PLAN copy.to=HOLDER` adds a directory or bucket, and the next run fills it"));
        }
        Ok(rehearsal)
    }

    /// Fails unless the state has each tenant of the live server, with the same subscribers.
    fn compare(&self, unpacked: &Unpacked) -> Result<(), Error> {
        let subscribers = |home: &Path| {
            Some(
                State::read(home)
                    .ok()?
                    .subscribers
                    .iter()
                    .map(|one| one.fingerprint)
                    .collect::<BTreeSet<_>>(),
            )
        };
        let mut differing = unpacked.incomplete.clone();
        if let Some(live) = self.live {
            let tenants = Roster::open_read_only(live.path())?
                .tenants()?
                .into_iter()
                .filter(|one| one.defect.is_none());
            differing.extend(tenants.map(|one| one.path).filter(|old| {
                unpacked.homes.get(old).and_then(|new| subscribers(new)) != subscribers(old)
            }));
        }
        differing.first().map_or(Ok(()), |home| {
            Err(Error::failed(format!(
                "the state lacks the present subscribers of {}",
                home.display()
            ))
            .with_hint("`souverain copy test` sends the state, and shows errors"))
        })
    }

    fn check_tenant(&self, path: &Path, rehearsal: &mut Rehearsal) -> Result<(), Error> {
        let session = self.session;
        session.stop_if_interrupted()?;
        let home = &Home::open(path)?;
        check_log(home)?;
        rehearsal.subscribers += State::read(path)?.subscribers.len();
        // A peer would ask for the node key of the home.
        let is_storage =
            |address: &Address| matches!(address, Address::Directory(_) | Address::Bucket(_));
        let Some(newest) = refill::remote(path)?.pop() else {
            return Ok(fs::remove_dir_all(path)?);
        };
        let holders = refill::holders_of(path, &newest.root)?;
        rehearsal.uncopied += usize::from(holders.is_empty());
        if holders.iter().any(|one| is_storage(&one.address)) {
            let caller = Caller {
                home,
                session: session.id.into_bytes(),
                actor: None,
                environment: session.environment(),
                progress: &session.progress,
            };
            if !refill::fetch_from(caller, &newest.root, is_storage)? {
                return Err(Error::unverified(format!(
                    "no holder has an intact copy of {}",
                    newest.root
                ))
                .with_hint("`souverain copy test` sends it again"));
            }
            rehearsal.fetched += 1;
        }
        // The disk needs room for only one delivery.
        Ok(fs::remove_dir_all(path)?)
    }
}

/// Fails unless a home has the last entry of its log, and the key that continues it.
fn check_log(home: &Home) -> Result<(), Error> {
    tlog::check_not_lost(home)?;
    if let Some(log) = tlog::open_own(home.path())? {
        tlog::prove_entry(&log, log.head().size.saturating_sub(1))?;
        tlog::signing_key(home, &tlog::key_history(&log)?)?;
    }
    Ok(())
}
