//! Makes the holders of a hosted home mirrors. The head is written last, so a reader finds all that it names.

use std::{collections::BTreeSet, path::Path, time::Duration};

use cid::Cid;
use holders::{
    attachments::Writer,
    copies::{Address, Caller, Depth, Records, Settings},
};
use protocol::{
    block::sha256,
    log::tile::{TileKind, TilePath, tiles},
};
use snapshot::keys::RecipientSet;
use tlog::LogError;

use super::{
    rescue::{self, Rescued},
    stock::{Stock, full_tiles},
    upload::{Faults, Need, Upload},
};
use crate::{
    DeliveryError, TenantLog, bucket, files,
    format::mirror::{ENCRYPTED_FOLDER, ENCRYPTED_HEAD, Head, PLAIN_HEAD, SignedErasures},
    roster::pauses,
    rounds::{Prover, RoundLog},
    tail,
};

const TIMEOUT: Duration = Duration::from_secs(20);
/// Replaces the head while the tenant has no key. A holder may forbid deleting it.
const CLOSED: &[u8] = b"closed\n";

/// Writer of the mirrors of any number of tenants.
#[derive(Debug)]
pub struct Publisher {
    rounds: Option<RoundLog>,
    prover: Prover,
}

/// Brings the tenant's own bucket up to date, if it has one.
pub fn send_to_bucket(caller: Caller<'_>, tenant: &str) -> Result<(), DeliveryError> {
    let home = caller.home.path();
    let Some(settings) = bucket::find(home)? else {
        return Ok(());
    };
    bucket::send_log(caller)?;
    Publisher::new(RoundLog::of_hosted(home)?)
        .publish(caller, tenant, &settings, Depth::Sample)
        .map(drop)
}

/// Returns true if a holder has a delivery, and can take the other files.
pub fn is_mirror(
    home: &Path,
    holder: &Settings,
    history: &TenantLog,
) -> Result<bool, DeliveryError> {
    if !matches!(
        holder.address,
        Address::Directory(_) | Address::Bucket(_) | Address::Kubo(_)
    ) {
        return Ok(false);
    }
    let records = Records::read(home, &holder.name)?;
    Ok(history
        .deliveries
        .iter()
        .any(|one| was_copied(&records, &one.root)))
}

impl Publisher {
    #[must_use]
    pub fn new(rounds: Option<RoundLog>) -> Self {
        Self {
            rounds,
            prover: Prover::default(),
        }
    }

    /// Sends a holder what it lacks. Only the tenant's own bucket gets anything unencrypted. Logs nothing, so the mirror has the whole log.
    ///
    /// Reads back all files, or with [`Depth::Sample`] those that the newest deliveries need.
    pub fn publish(
        &self,
        caller: Caller<'_>,
        tenant: &str,
        holder: &Settings,
        depth: Depth,
    ) -> Result<Faults, DeliveryError> {
        let home = caller.home.path();
        // A restored home must not overwrite a longer log.
        pauses::check(home)?;
        let _lock = files::lock(&files::path(home, "mirror.lock"))?;
        let is_own = holder.name.as_str() == Settings::TENANT_BUCKET;
        let Some(writer) =
            Writer::open(caller, holder, if is_own { "" } else { ENCRYPTED_FOLDER })?
        else {
            return Ok(Faults::default());
        };
        // Before the logs, so that they reach as far as the proof. Trouble with rounds keeps no data from the mirror.
        let leaf = self
            .rounds
            .as_ref()
            .and_then(|rounds| self.prover.prove(rounds, home).ok()?);
        let log = tlog::open_own(home)?.ok_or(LogError::Empty)?;
        let stock = Stock {
            home,
            // The roster numbers equal names, as in `acme@2`. A reader takes only the name.
            tenant: tenant.split('@').next().unwrap_or(tenant).to_owned(),
            history: TenantLog::abridged(home, &log)?,
            log,
            rounds: self.rounds.as_ref().map(RoundLog::replica),
            leaf: leaf.map(|proof| proof.encode()),
        };
        let records = Records::read(home, &holder.name)?;
        let mut head = stock.head(|root| was_copied(&records, root))?;
        head.erasures = stock
            .history
            .erasures
            .map(|(_, digest)| SignedErasures::new(caller.home.node_key(), digest));
        // A restore and new keys change the salt. That voids the checksums, and gives encrypted files new names.
        let resumed = stock.log.entry(stock.history.resumed.unwrap_or(0))?;
        let tile_count = full_tiles(&head).count();
        let upload = |salt: &[u8]| Upload::new(writer, home, holder, salt, depth, tile_count);
        if is_own {
            // A restored server asks the bundle how far the bucket has seen the log.
            let start =
                holder.read_file_start(caller, bucket::LOG_FILE, bucket::LOG_START_LEN, TIMEOUT)?;
            if matches!(depth, Depth::All) || tlog::claimed_log_size(&start) < Some(head.size()) {
                bucket::send_log(caller)?;
            }
            return write_plain(upload(&resumed), &stock, &head);
        }
        let rounds = self.rounds.as_ref().and_then(|log| log.reader().ok());
        let tail = tail::seal(caller.home, rounds.as_ref())?;
        if caller.home.lacks_recipients() {
            // A revoked key must get no new erasures, and so no deliveries either.
            return upload(&resumed).finish(
                [(tail::FILE, tail), (ENCRYPTED_HEAD, CLOSED.to_vec())],
                &stock.history,
                |name| name != tail::FILE && name != ENCRYPTED_HEAD,
            );
        }
        let recipients = caller.home.default_recipients()?;
        let salt = |entry: &[u8]| sha256(&[&recipients.fingerprint()[..], entry].concat()).to_vec();
        head.salt = salt(&resumed).into();
        let upload = upload(&head.salt);
        let mut former = Vec::new();
        for seq in [0].iter().chain(&stock.history.resumed_before) {
            former.push(salt(&stock.log.entry(*seq)?));
        }
        let rescued = rescue::lost_deliveries(&stock, upload.writer(), &mut head, former);
        write_encrypted(upload, &stock, &head, &recipients, rescued, tail)
    }
}

fn was_copied(records: &Records, root: &Cid) -> bool {
    records.get(root).is_some_and(|copy| copy.since.is_some())
}

fn write_plain(
    mut upload: Upload,
    stock: &Stock<'_>,
    head: &Head,
) -> Result<Faults, DeliveryError> {
    let log = &stock.log;
    for path in tiles(head.size()) {
        let is_item = matches!(path.kind(), TileKind::Entries)
            && path.is_full()
            && path.is_in(head.log.first);
        if !is_item {
            upload.provide(&format!("log/{path}"), Need::None, || {
                Ok(Some(match path.kind() {
                    TileKind::Entries => log.bundle(path)?,
                    TileKind::Hashes(_) => log.tile(path)?.bytes().to_vec(),
                }))
            })?;
        }
    }
    for (item, need) in stock.items(head) {
        upload.provide(&head.plain_name(item), need, || stock.read(item))?;
    }
    let changing = [
        ("log/checkpoint", log.head().note.clone()),
        (PLAIN_HEAD, head.encode()),
    ];
    // Otherwise the list of tables of each thinned delivery would stay for ever.
    let is_thinned = |name: &&String| name.starts_with("files/") && stock.history.has_frequent();
    let thinned: BTreeSet<String> = upload.former().filter(is_thinned).cloned().collect();
    // Readers of `tlog-tiles` can rely on a partial tile until the full one exists.
    upload.finish(changing, &stock.history, |name| {
        let path = name
            .strip_prefix("log/")
            .and_then(|path| path.parse::<TilePath>().ok());
        thinned.contains(name)
            || path.is_some_and(|path| !path.is_full() && path.full().is_in(head.size()))
    })
}

fn write_encrypted(
    mut upload: Upload,
    stock: &Stock<'_>,
    head: &Head,
    recipients: &RecipientSet,
    mut rescued: Rescued,
    tail: Vec<u8>,
) -> Result<Faults, DeliveryError> {
    let mut names = BTreeSet::from([ENCRYPTED_HEAD.to_owned(), tail::FILE.to_owned()]);
    names.extend(rescued.former);
    for (item, need) in stock.items(head) {
        let name = head.blinded_name(item);
        upload.provide(&name, need, || match stock.read(item)? {
            Some(bytes) => Ok(Some(recipients.encrypt(&bytes)?)),
            None => Ok(rescued.lists.remove(&name)),
        })?;
        names.insert(name);
    }
    let changing = [
        (tail::FILE, tail),
        (ENCRYPTED_HEAD, recipients.encrypt(&head.encode())?),
    ];
    upload.finish(changing, &stock.history, |name| !names.contains(name))
}
