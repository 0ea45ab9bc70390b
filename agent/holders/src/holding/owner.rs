//! The owner's side: a peer as a [`Holder`].

use std::{
    sync::atomic::Ordering,
    thread,
    time::{Duration, Instant},
};

use cid::Cid;
use libp2p::PeerId;
use network::control::{
    Client,
    hold::{ADDRESSES_MAX, Answer, RECIPIENTS_MAX, Refusal, Registration, Request},
};
use protocol::{
    bitswap::Schedule,
    log::{
        entry::{Action, Outcome, UnverifiedEntry},
        keys::Validity,
    },
};
use snapshot::{
    access, catalog, clock,
    federation::{Federation, Invite},
};
use store::Store;
use tlog::{key_history, open_followed, open_own};

use super::{
    PeerError,
    blocks::{for_each_block, links_of},
    check::{Checker, Extent},
    erasures,
    error::{from_agent, refusal},
    genesis,
    link::{Link, Remote},
    seconds_after,
    service::usable_recipient,
};
use crate::{
    holder::{Address, Caller, Copied, CopyError, Depth, Holder, Records, Settings, Verdict},
    pull::{PullRequest, Scope},
};

/// First and longest interval between requests for the progress of a copy.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(10);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(250);
/// Time in which a holder must fetch or verify [`STEP_BYTES_MIN`].
const STEP_TIMEOUT: Duration = Duration::from_secs(180);
const STEP_BYTES_MIN: u64 = 32 << 10;
/// Limit for the progress that a holder can claim, as a multiple of the size of the snapshot. A repair reads it several times.
const PASSES_MAX: u64 = 8;

pub struct PeerHolder<'a> {
    caller: Caller<'a>,
    settings: Settings,
    invite: Invite,
    remote: Remote,
}

impl<'a> PeerHolder<'a> {
    /// Finds the member with a peer id. Does not connect yet.
    pub fn new(caller: Caller<'a>, settings: &Settings, peer: PeerId) -> Result<Self, CopyError> {
        let federation = Federation::load(caller.home.path()).map_err(PeerError::from)?;
        let member = federation.members().find(|one| one.invite.peer == peer);
        let invite = &member.ok_or(PeerError::NotMember(Box::new(peer)))?.invite;
        let addresses = invite.addresses.clone();
        Ok(Self {
            caller,
            settings: settings.clone(),
            invite: invite.clone(),
            remote: Remote { peer, addresses },
        })
    }

    /// Fails unless the peer answers, and has an account for this home.
    pub(crate) fn register(&self) -> Result<(), CopyError> {
        self.ask(&self.link()?, &Request::Register(self.registration()?))
            .map(drop)
    }

    /// Passes the signed list of erasures at the peer to `update`, and sends the one that it returns.
    pub fn update_erasures<E: From<CopyError>>(
        &self,
        update: impl FnOnce(Option<Vec<u8>>) -> Result<Option<Vec<u8>>, E>,
    ) -> Result<(), E> {
        let link = self.link()?;
        let ask = |request: &Request| self.ask(&link, request);
        if let Some(list) = update(erasures::fetch(&ask, None)?)? {
            erasures::send(&ask, &list)?;
        }
        Ok(())
    }

    fn link(&self) -> Result<Link, CopyError> {
        let limit = self.settings.options.limit.as_deref();
        let limit = limit.map(str::parse::<Schedule>).transpose();
        let limit = limit.map_err(crate::holder::StorageError::Limit)?;
        Link::open(self.caller.home, limit.unwrap_or_default())
    }

    fn ask(&self, link: &Link, request: &Request) -> Result<Answer, CopyError> {
        link.ask(&self.remote, request, self.caller.progress)
    }

    fn checker<'b>(&'b self, link: &'b Link, store: &'b Store) -> Checker<'b> {
        Checker {
            link,
            remote: &self.remote,
            store,
            progress: self.caller.progress,
        }
    }

    fn registration(&self) -> Result<Registration, CopyError> {
        let home = self.caller.home;
        let recipients = home.default_recipients().map_err(PeerError::from)?;
        let recipients = recipients.strings();
        let recipients = recipients.filter(|text| usable_recipient(text).is_some());
        let holders = Settings::list(home.path())?;
        let is_holder = |peer| holders.iter().any(|one| one.address == Address::Peer(peer));
        let federation = Federation::load(home.path()).map_err(PeerError::from)?;
        let others = federation.members().map(|member| &member.invite);
        let others = others.filter(|other| other.peer != self.remote.peer && is_holder(other.peer));
        let addresses = others.flat_map(|other| other.addresses.iter().cloned());
        Ok(Registration {
            recipients: recipients.take(RECIPIENTS_MAX).map(str::to_owned).collect(),
            readers: Vec::new(),
            holders: addresses.take(ADDRESSES_MAX).collect(),
        })
    }

    /// Returns the registration with the recipients of a snapshot, which need not be the current ones of the home.
    fn registration_for(&self, store: &Store, root: &Cid) -> Result<Registration, CopyError> {
        let mut registration = self.registration()?;
        // The state of a server is not listed, and has the recipients of the home.
        if catalog::snapshot(store, root)?.is_none() {
            return Ok(registration);
        }
        let known = access::list(store, root).ok().and_then(|all| all.known);
        let is_known = known.is_some();
        let mut readers = known.unwrap_or_default();
        readers.retain(|one| {
            !registration.recipients.contains(one) && usable_recipient(one).is_some()
        });
        let room = RECIPIENTS_MAX - registration.recipients.len();
        if !is_known || readers.len() > room {
            tracing::warn!(
                %root,
                "cannot register all recipients of the snapshot; `souverain recover` also needs an identity for recipients.txt"
            );
        }
        readers.truncate(room);
        registration.readers = readers;
        Ok(registration)
    }

    /// Lets the holder fetch a snapshot, waits for its receipt, and verifies it.
    fn hold(&self, link: &Link, store: &Store, root: &Cid) -> Result<Copied, CopyError> {
        let links = links_of(store, root)?.ok_or(CopyError::NotListed(*root))?;
        let sizes = links.iter().map(|link| link.tsize);
        let total = sizes.fold(store.block_len(root)?.unwrap_or(0), u64::saturating_add);
        let progress = self.caller.progress;
        progress.bytes_total.store(total, Ordering::Relaxed);
        let hold = Request::Hold {
            root: *root,
            bytes: total,
            registration: self.registration_for(store, root)?,
        };
        let (mut step, mut interval) = ((Instant::now(), 0), POLL_INTERVAL_MIN);
        let mut answer = self.ask(link, &hold)?;
        while let Answer::Fetching { bytes } = answer {
            let bytes = bytes.min(total.saturating_mul(PASSES_MAX));
            progress
                .bytes_read
                .store(bytes.min(total), Ordering::Relaxed);
            if bytes.saturating_sub(step.1) >= STEP_BYTES_MIN {
                step = (Instant::now(), bytes);
            } else if step.0.elapsed() > STEP_TIMEOUT {
                return Err(PeerError::Stalled.into());
            }
            thread::sleep(interval);
            interval = (interval + interval / 8).min(POLL_INTERVAL_MAX);
            self.caller.stop_if_interrupted()?;
            answer = match self.ask(link, &Request::Progress(*root)) {
                // The holder was restarted, or was busy with another snapshot.
                Err(error) if refusal(&error) == Some(&Refusal::NotHeld) => {
                    self.ask(link, &hold)?
                }
                answer => answer?,
            };
        }
        let Answer::Held {
            receipt,
            kept_for_s,
            blocks,
            bytes,
        } = answer
        else {
            return Err(PeerError::Unexpected.into());
        };
        Ok(Copied {
            was_pinned: false,
            blocks,
            bytes,
            kept_until: Some(seconds_after(clock::now(), kept_for_s)),
            receipt: Some(self.verify_receipt(&receipt.0, root)?),
        })
    }

    /// Returns the CID of a receipt, if the key of the holder's log has signed it for this snapshot and this owner.
    fn verify_receipt(&self, receipt: &[u8], root: &Cid) -> Result<Cid, CopyError> {
        let home = self.caller.home.path();
        let entry = UnverifiedEntry::parse(receipt).map_err(|_| PeerError::Receipt)?;
        let fields = entry.fields_unverified();
        let followed = open_followed(home, &genesis(&self.invite))?;
        let keys = followed.as_ref().map(key_history).transpose()?;
        // The invite can be newer than the copy of the log.
        let key = match keys.filter(|keys| keys.epoch() >= fields.epoch) {
            Some(keys) if keys.validity(fields.seq) != Validity::Valid => None,
            Some(keys) => Some(*keys.key_at(fields.seq)),
            None => Some(*self.invite.log.public()),
        };
        let own = open_own(home)?.map(|own| own.entry(0)).transpose()?;
        let own = own.and_then(|genesis| UnverifiedEntry::parse(&genesis).ok());
        let is_receipt = (&fields.action, fields.outcome) == (&Action::HOLD, Outcome::Ok)
            && own.is_some_and(|genesis| fields.subject == [*root, genesis.cid()]);
        let verified = key.and_then(|key| entry.verify(&key).ok());
        Ok(verified
            .filter(|_| is_receipt)
            .ok_or(PeerError::Receipt)?
            .cid())
    }

    /// Returns the last snapshot that the holder has proved to have. Returns `None` if any of its copies is in doubt.
    fn proven_snapshot(&self, root: &Cid) -> Result<Option<Cid>, CopyError> {
        let records = Records::read(self.caller.home.path(), &self.settings.name)?;
        let complete = || records.copies().filter(|(_, copy)| copy.since.is_some());
        if complete().any(|(other, copy)| other == *root || copy.problem.is_some()) {
            return Ok(None);
        }
        let listed = complete().filter(|(_, copy)| !copy.is_forgotten);
        Ok(listed
            .max_by_key(|(_, copy)| copy.since)
            .map(|(root, _)| root))
    }

    /// Lets the agent fetch a snapshot into the home. It also reaches peers behind a firewall or in a private network.
    /// Returns `None` if there is no agent, or if `into` still lacks blocks because it is another store.
    fn fetch_by_agent(
        &self,
        link: &Link,
        root: &Cid,
        into: &Store,
    ) -> Result<Option<u64>, CopyError> {
        let (home, progress) = (self.caller.home, self.caller.progress);
        let Some(agent) = Client::connect(home.path()) else {
            return Ok(None);
        };
        let (root, to) = (*root, home.peer_id());
        self.ask(link, &Request::Lend { root, to })?;
        let wanted = PullRequest {
            root,
            peers: self.remote.addresses.clone(),
            gateways: Vec::new(),
            redirects: Default::default(),
        };
        // The agent can write only after this commit.
        into.commit()?;
        let report = agent.pull(&wanted, &Scope::Whole, &clock::now_text(), progress);
        let blocks = report.map_err(from_agent)?.blocks;
        let mut is_complete = true;
        for_each_block(into, &root, progress, |cid| {
            is_complete &= catalog::contains_undamaged(into, cid)?;
            Ok(())
        })?;
        into.commit()?;
        Ok(is_complete.then_some(blocks))
    }
}

impl Holder for PeerHolder<'_> {
    fn test(&mut self) -> Result<Vec<String>, CopyError> {
        let (mut warnings, registration) = (Vec::new(), self.registration()?);
        if registration.recipients.is_empty() {
            let warning = "`souverain recover` cannot use this holder: all recipients of this home need a plugin";
            warnings.push(warning.to_owned());
        }
        if let Some(limit) = &self.settings.options.limit {
            let peer = self.remote.peer;
            warnings.push(format!(
                "the limit applies only while no agent runs; start the agent with `--limit-upload-to {peer}={limit}`"
            ));
        }
        match self.ask(&self.link()?, &Request::Register(registration)) {
            Ok(Answer::Terms {
                quota,
                used,
                keep_at_least_s,
            }) => {
                if used >= quota {
                    warnings.push(format!("the quota of {quota} bytes at the peer is used up"));
                }
                let now = clock::now();
                if self.settings.kept_until(now) > Some(seconds_after(now, keep_at_least_s)) {
                    let hours = keep_at_least_s / 3600;
                    warnings.push(format!(
                        "the peer protects copies for only {hours} hours; its operator sets this time with `souverain peer add`"
                    ));
                }
            }
            Ok(_) => return Err(PeerError::Unexpected.into()),
            Err(CopyError::Peer(error @ PeerError::Unreachable(_))) => {
                warnings.push(format!("{error}; it gets its copies when it is online"));
            }
            Err(CopyError::Peer(PeerError::Refused(
                refusal @ (Refusal::Stranger | Refusal::NoQuota),
            ))) => warnings.push(format!(
                "{refusal}; its operator must run `souverain peer add INVITE --hold SIZE`, or after a recovery `--replaces NAME`"
            )),
            Err(error) => return Err(error),
        }
        Ok(warnings)
    }

    fn copy(&mut self, root: &Cid) -> Result<Copied, CopyError> {
        let store = Store::open_read(self.caller.home.path(), "copy")?;
        let link = self.link()?;
        link.lend(root, self.remote.peer)?;
        let checker = self.checker(&link, &store);
        let first = self.hold(&link, &store, root)?;
        let extent = Extent::NewSince(self.proven_snapshot(root)?);
        if let Verdict::Intact { .. } = checker.check(root, extent)? {
            return Ok(first);
        }
        // An older block can be damaged at an honest holder. The second request makes it verify all blocks.
        let second = self.hold(&link, &store, root)?;
        match checker.check(root, Extent::NewSince(None))? {
            Verdict::Failed(reason) => Err(PeerError::Unproven(reason).into()),
            Verdict::Intact { .. } => Ok(Copied {
                blocks: first.blocks.saturating_add(second.blocks),
                bytes: first.bytes.saturating_add(second.bytes),
                ..second
            }),
        }
    }

    fn check(&mut self, roots: &[Cid], depth: Depth) -> Result<Vec<Verdict>, CopyError> {
        let store = Store::open_read(self.caller.home.path(), "copy test")?;
        let link = self.link()?;
        // This also connects, so that only the answers count against the time limit.
        match self.ask(&link, &Request::Register(self.registration()?)) {
            Err(error) if refusal(&error).is_none() => return Err(error),
            _ => {}
        }
        let extent = match depth {
            Depth::Sample => Extent::Sample,
            Depth::All => Extent::All,
        };
        let checker = self.checker(&link, &store);
        roots
            .iter()
            .map(|root| checker.check(root, extent))
            .collect()
    }

    fn fetch(&mut self, root: &Cid, into: &Store) -> Result<u64, CopyError> {
        let link = self.link()?;
        match link.fetch(&self.remote, root, into, self.caller.progress) {
            Ok(report) => Ok(report.blocks),
            Err(error @ CopyError::Peer(PeerError::Unreachable(_))) => {
                self.fetch_by_agent(&link, root, into)?.ok_or(error)
            }
            Err(error) if refusal(&error) == Some(&Refusal::NotHeld) => {
                Err(CopyError::Missing(*root))
            }
            Err(error) => Err(error),
        }
    }

    fn release(&mut self, root: &Cid, entry: u64) -> Result<(), CopyError> {
        let (link, root) = (self.link()?, *root);
        // Ask first: by the holder's clock, the release may be too early, which would count as an attack.
        let answer = match self.ask(&link, &Request::Kept(root)) {
            Ok(Answer::Kept { kept_for_s: 0 }) => {
                self.ask(&link, &Request::Release { root, entry })
            }
            Ok(Answer::Kept { kept_for_s }) => {
                Err(CopyError::Kept(seconds_after(clock::now(), kept_for_s)))
            }
            Ok(_) => Err(PeerError::Unexpected.into()),
            Err(error) => Err(error),
        };
        match answer {
            Err(error) if refusal(&error) != Some(&Refusal::NotHeld) => Err(error),
            _ => Ok(()),
        }
    }
}
