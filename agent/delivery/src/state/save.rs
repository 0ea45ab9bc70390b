//! Brings the state at each holder up to date. An update only adds files, so a kill leaves the one before it usable.

use std::{
    error::Error,
    iter,
    path::{Path, PathBuf},
    time::Duration,
};

use holders::copies::{
    Address, Caller, Settings,
    state::{self, Sizes, StateHolder},
};
use jiff::Timestamp;
use protocol::keys::{ClassIdentity, KeyKind};
use secrecy::ExposeSecret;
use snapshot::{
    clock::{self, now_ms},
    name::Name,
};

use super::{
    format::{Content, Layout, Part, PartName, Record, encode, hash},
    keys::{self, Signer},
    ledger::{self, Chain, LastCopy, Ledger, Position, SentHome},
    rivals,
    scan::{Items, Scan},
    succession,
    survey::{self, Survey, home_stamp},
    writer::{PART_FILL, Pending, Writer},
};
use crate::{DeliveryError, error::random, periods, rollback};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// Age at which a new chain begins, so that removed tenants and former keys leave the holder.
const CHAIN_AGE_MAX_MS: u64 = 30 * DAY_MS;
/// A new chain also begins once the old one has this many times the size of the state.
const GROWTH_MAX: u64 = 3;
/// Number of further parts from which a chain of small updates is replaced.
const SMALL_PARTS_MAX: u64 = 2048;
/// Number of random parts that each run reads back.
const SAMPLE_PARTS: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// Reads only the homes whose logs or settings have changed, and gives up soon.
    Changes,
    /// Also reads the homes that this run has not read yet, checks a sample of the copy, and deletes old states.
    All,
}

/// Holder with its files.
struct Connected<'a> {
    holder: Box<dyn StateHolder + 'a>,
    listed: Option<Sizes>,
}

struct Update<'a> {
    caller: Caller<'a>,
    survey: &'a Survey,
    signer: &'a Signer<'a>,
    extent: Extent,
    serial: u64,
}

/// Sends the changes to all holders of the state. Returns those that have failed, with the reasons.
///
/// Sends nothing while all tenants wait for the confirmation of a restore: the holder can have the better state.
pub fn save(caller: Caller<'_>, extent: Extent) -> Result<Vec<(Name, String)>, DeliveryError> {
    let server = caller.home.path();
    let holders = survey::holders(server);
    if holders.is_empty() {
        return Ok(Vec::new());
    }
    let _lock = ledger::lock(server)?;
    let mut position = Position::read(server);
    let connections: Vec<_> = holders
        .iter()
        .map(|one| connect(caller, one, extent, &mut position))
        .collect();
    let survey = &Survey::of(server)?;
    position.paused.retain(|home| tlog::hosted::is_hosted(home));
    if !position.paused.is_empty()
        && position
            .paused
            .iter()
            .all(|home| rollback::is_unconfirmed(home))
    {
        return Ok(Vec::new());
    }
    position.paused.clear();
    position.recovered = None;
    let update = Update {
        caller,
        survey,
        signer: &Signer::of(caller.home)?,
        extent,
        serial: position.reserve(server)?,
    };
    if holders.iter().any(succession::is_peer)
        && let Err(error) = succession::declare(caller, update.serial)
    {
        tracing::warn!(%error, "cannot tell the members that this server has replaced another");
    }
    rivals::mark_current(&survey.directories, update.serial);
    let mut failures = Vec::new();
    for (settings, connected) in holders.iter().zip(connections) {
        let sent = connected.and_then(|connected| update.send(settings, connected));
        caller.stop_if_interrupted()?;
        let copy = position
            .copies
            .entry(settings.name.to_string())
            .or_default();
        if sent.is_ok() {
            copy.time_ms = Some(now_ms());
        }
        copy.problem = sent.unwrap_or_else(Some).as_ref().map(describe);
        failures.extend(
            copy.problem
                .clone()
                .map(|problem| (settings.name.clone(), problem)),
        );
    }
    position
        .copies
        .retain(|name, _| holders.iter().any(|one| one.name.as_str() == name));
    position.write(server)?;
    Ok(failures)
}

/// Tells the directories and buckets that this server has replaced the lost one, which then stops if it returns.
/// Returns the holders that have failed or have a later state, with a description.
pub fn claim(caller: Caller<'_>) -> Result<Vec<(Name, String)>, DeliveryError> {
    let server = caller.home.path();
    let _lock = ledger::lock(server)?;
    let mut position = Position::read(server);
    let mut problems = Vec::new();
    let mut reached = Vec::new();
    for settings in survey::holders(server)
        .into_iter()
        .filter(|one| !matches!(one.address, Address::Peer(_)))
    {
        let connected = connect(caller, &settings, Extent::Changes, &mut position);
        reached.push((settings.name, connected));
    }
    for (name, connected) in &reached {
        if let Ok(Connected {
            holder,
            listed: Some(listed),
        }) = connected
            && let Ok(Some(last)) =
                rivals::newest_after(caller, &**holder, listed, 0, |part| part.ends_update)
        {
            position
                .copies
                .insert(name.to_string(), LastCopy::at(last.time_ms));
            if Some(last.name.serial) > position.recovered {
                let problem = "it has a later state; unless that is damaged, recover from there instead, into empty directories";
                problems.push((name.clone(), problem.to_owned()));
            }
        }
    }
    let serial = position.reserve(server)?;
    let name = PartName {
        chain: serial,
        index: 0,
        serial,
    };
    let part = Signer::of(caller.home)?.sign(Content {
        name,
        ..Content::default()
    });
    for (holder, connected) in reached {
        let sent = connected.and_then(|mut one| {
            Ok(one
                .holder
                .put(&name.to_string(), part.encode(), in_seconds(now_ms()))?)
        });
        problems.extend(sent.err().map(|error| (holder, describe(&error))));
    }
    Ok(problems)
}

fn connect<'a>(
    caller: Caller<'a>,
    settings: &Settings,
    extent: Extent,
    position: &mut Position,
) -> Result<Connected<'a>, DeliveryError> {
    let timeout = Duration::from_secs(if extent == Extent::All { 30 } else { 5 });
    let mut holder = state::connect(caller, settings, timeout)?;
    let listed = holder.list()?;
    if let Some(listed) = &listed {
        rivals::compare(caller, settings, &*holder, listed, position)?;
    }
    Ok(Connected { holder, listed })
}

impl Update<'_> {
    /// Returns the error of a home that could not be read. The holder has all others.
    fn send(
        &self,
        settings: &Settings,
        connected: Connected<'_>,
    ) -> Result<Option<DeliveryError>, DeliveryError> {
        let Connected { mut holder, listed } = connected;
        let server = self.survey.roster.home();
        let ledger = Ledger::open(server, &settings.name)?;
        let mut chain = ledger.chain().unwrap_or_default();
        let listed = listed.unwrap_or_else(|| chain.files.clone());
        let recipients = self.caller.home.default_recipients()?;
        let terms = Some(hash(&encode(&(
            recipients.fingerprint(),
            settings.address.to_string(),
            &settings.options.endpoint,
            server,
        ))));
        // Such parts come from another copy of the server, or from a new chain that was never completed.
        let is_foreign = |name: PartName| {
            name.chain > chain.serial
                || (name.chain == chain.serial
                    && self.serial.saturating_sub(chain.serial) >= ledger::TERM)
        };
        let takes_over = listed
            .keys()
            .filter_map(|name| PartName::parse(name))
            .any(|name| name.serial < self.serial && is_foreign(name));
        let mut capsule = Vec::new();
        let begins = takes_over
            || chain.terms != terms
            || !self.is_intact(&chain, &*holder, &listed)?
            || self.is_worn(&chain, settings);
        if begins {
            let key = ClassIdentity::generate(recipients.kind().unwrap_or(KeyKind::X25519));
            capsule = recipients.encrypt(key.to_secret_string().expose_secret().as_bytes())?;
            chain = Chain {
                serial: self.serial,
                began_ms: now_ms(),
                terms,
                recipient: key.to_public().to_string(),
                keeps_from: chain.keeps_from,
                ..Chain::default()
            };
            ledger.clear()?;
        }
        let mut writer = Writer {
            caller: self.caller,
            holder: &mut *holder,
            signer: self.signer,
            layout: Layout {
                home: server.to_owned(),
                directories: self.survey.directories.clone(),
                holder: settings.name.to_string(),
                has_identity: self.caller.home.identity_path().is_some(),
            },
            needed_until: in_seconds(chain.began_ms + age_max_ms(settings)),
            chain,
            serial: self.serial,
            capsule,
            pending: Pending::default(),
        };
        let unread = self.write_homes(&mut writer, &ledger)?;
        let mut chain = writer.finish()?;
        // An earlier chain can have what this one lacks. Then it stays until the next one.
        if begins && !takes_over && self.is_whole(&chain) {
            chain.keeps_from = chain.serial;
        }
        ledger.commit(&chain)?;
        if begins || self.extent == Extent::All {
            let names = listed.keys().map(String::as_str);
            let old: Vec<_> = names
                .filter(|name| {
                    PartName::parse(name).is_some_and(|name| name.chain < chain.keeps_from)
                })
                .collect();
            if let Err(error) = holder.clean_up(&old) {
                tracing::info!(%error, holder = %settings.name, "an old state stays for now");
            }
        }
        Ok(unread)
    }

    fn write_homes(
        &self,
        writer: &mut Writer<'_>,
        ledger: &Ledger,
    ) -> Result<Option<DeliveryError>, DeliveryError> {
        let Survey { roster, homes, .. } = self.survey;
        // The server comes first: its log of rounds must not be ahead of the hosted logs.
        let mut unread = self.write_home(writer, ledger, roster.home())?;
        for (home, is_sound) in homes {
            let is_due = writer.chain.homes.get(home).is_none_or(|sent| {
                let is_unread = self.extent == Extent::All && *sent.session != self.caller.session;
                *is_sound && (is_unread || sent.stamp != Some(home_stamp(home)))
            });
            if is_due {
                // The roster reports the other homes.
                unread = unread.or(self.write_home(writer, ledger, home)?.filter(|_| *is_sound));
            }
        }
        let sent = writer.chain.homes.keys();
        let gone: Vec<PathBuf> = sent
            .filter(|home| *home != roster.home() && !homes.contains_key(*home))
            .cloned()
            .collect();
        for home in gone {
            writer.push(&home, Record::RemoveHome)?;
            writer.chain.homes.remove(&home);
            ledger.set(&home, &Items::default())?;
        }
        Ok(unread)
    }

    fn write_home(
        &self,
        writer: &mut Writer<'_>,
        ledger: &Ledger,
        home: &Path,
    ) -> Result<Option<DeliveryError>, DeliveryError> {
        tracing::debug!(home = %home.display(), "reading a home for the state");
        let stamp = home_stamp(home);
        let mut items: Items = ledger.get(home)?.unwrap_or_default();
        let unread = match Scan::new(writer, home, &mut items).run(&self.survey.roster) {
            Err(error) if writer.pending.has_failed => return Err(error),
            scanned => scanned.err(),
        };
        ledger.set(home, &items)?;
        writer.chain.homes.insert(
            home.to_owned(),
            SentHome {
                stamp: unread.is_none().then_some(stamp),
                size: items.size(),
                session: self.caller.session.into(),
            },
        );
        Ok(unread)
    }

    fn is_intact(
        &self,
        chain: &Chain,
        holder: &dyn StateHolder,
        listed: &Sizes,
    ) -> Result<bool, DeliveryError> {
        if chain
            .files
            .iter()
            .any(|(name, size)| listed.get(name) != Some(size))
        {
            return Ok(false);
        }
        let count = if self.extent == Extent::All {
            SAMPLE_PARTS.min(chain.files.len())
        } else {
            0
        };
        let first = usize::from_le_bytes(random()?) % chain.files.len().max(1);
        for (name, size) in chain.files.iter().cycle().skip(first).take(count) {
            let part = holder
                .get(name, *size)?
                .and_then(|bytes| Part::parse(&bytes));
            if !part.is_some_and(|part| keys::is_of(self.caller.home, &part)) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns true if a new chain is due, and would lose nothing.
    fn is_worn(&self, chain: &Chain, settings: &Settings) -> bool {
        let fill = PART_FILL as u64;
        let size_max = fill + GROWTH_MAX * chain.homes.values().map(|home| home.size).sum::<u64>();
        let is_due = chain.written > size_max
            || chain.files.len() as u64 > SMALL_PARTS_MAX + size_max / fill
            || now_ms().abs_diff(chain.began_ms) > age_max_ms(settings);
        is_due && self.extent == Extent::All && self.is_whole(chain)
    }

    fn is_whole(&self, chain: &Chain) -> bool {
        self.survey.homes.values().all(|is_sound| *is_sound)
            && chain.homes.values().all(|home| home.stamp.is_some())
    }
}

/// The locks of a bucket must outlast the chain, so a short minimum time shortens it.
fn age_max_ms(settings: &Settings) -> u64 {
    let now = clock::now();
    let kept_ms = settings.kept_until(now).map_or(u64::MAX, |until| {
        until.as_millisecond().abs_diff(now.as_millisecond())
    });
    kept_ms.clamp(7 * DAY_MS, CHAIN_AGE_MAX_MS)
}

fn in_seconds(time_ms: u64) -> Timestamp {
    periods::time(time_ms.max(now_ms()) / 1000 * 1000)
}

fn describe(error: &DeliveryError) -> String {
    let causes = iter::successors(Some(error as &dyn Error), |&error| error.source());
    network::web::printable(
        &causes
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(": "),
    )
}
