//! Makes the holders of a hosted home mirrors. The head is written last, so a reader finds all that it names.

use std::{collections::BTreeSet, time::Duration};

use holders::{
    attachments::Writer,
    copies::{Caller, Records, Settings},
};
use protocol::{
    block::sha256,
    log::tile::{TileKind, TilePath, tiles},
};
use snapshot::keys::RecipientSet;
use tlog::LogError;

use super::{checksums::Checksums, stock::Stock};
use crate::{
    DeliveryError, History, bucket, files,
    format::mirror::{ENCRYPTED_FOLDER, ENCRYPTED_HEAD, FILE_SIZE_MAX, Head, PLAIN_HEAD},
    roster::guard,
    rounds::{Prover, RoundLog},
    tail,
};

const TIMEOUT: Duration = Duration::from_secs(20);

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
    Publisher::new(RoundLog::of_hosted(home)?).publish(caller, tenant, &settings)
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
    pub fn publish(
        &self,
        caller: Caller<'_>,
        tenant: &str,
        holder: &Settings,
    ) -> Result<(), DeliveryError> {
        let home = caller.home.path();
        // A restored home must not overwrite a longer log.
        guard::check(home)?;
        let _lock = files::lock(&files::path(home, "mirror.lock"))?;
        let is_own = holder.name.as_str() == Settings::TENANT_BUCKET;
        if !is_own && caller.home.lacks_recipients() {
            return Ok(());
        }
        let Some(mut writer) =
            Writer::open(caller, holder, if is_own { "" } else { ENCRYPTED_FOLDER })?
        else {
            return Ok(());
        };
        // Before the logs, so that they reach as far as the proof. Trouble with rounds keeps no data from the mirror.
        let leaf = self
            .rounds
            .as_ref()
            .and_then(|rounds| self.prover.prove(rounds, home).ok()?);
        let log = tlog::open_own(home)?.ok_or(LogError::Empty)?;
        let stock = Stock {
            home,
            tenant: tenant.to_owned(),
            history: History::read(&log)?,
            log,
            rounds: self.rounds.as_ref().map(RoundLog::replica),
            leaf: leaf.map(|proof| proof.encode()),
        };
        let records = Records::read(home, &holder.name)?;
        let head = stock.head(|root| records.get(root).is_some_and(|copy| copy.since.is_some()))?;
        if !is_own {
            writer.put(tail::FILE, tail::seal(caller.home, self.rounds.as_ref())?)?;
            return write_encrypted(
                writer,
                &stock,
                head,
                &caller.home.default_recipients()?,
                Checksums::read(home, &holder.name),
            );
        }
        // A restored server asks the bundle how far the bucket has seen the log.
        let start =
            holder.read_file_start(caller, bucket::LOG_FILE, bucket::LOG_START_LEN, TIMEOUT)?;
        if tlog::claimed_log_size(&start) < Some(head.size()) {
            bucket::send_log(caller)?;
        }
        write_plain(writer, &stock, &head)
    }
}

fn write_plain(mut writer: Writer, stock: &Stock<'_>, head: &Head) -> Result<(), DeliveryError> {
    let log = &stock.log;
    for path in tiles(head.size()) {
        let name = format!("log/{path}");
        let is_item = matches!(path.kind(), TileKind::Entries)
            && path.is_full()
            && path.is_in(head.log.first);
        if !is_item && !writer.has(&name) {
            let bytes = match path.kind() {
                TileKind::Entries => log.bundle(path)?,
                TileKind::Hashes(_) => log.tile(path)?.bytes().to_vec(),
            };
            writer.put(&name, bytes)?;
        }
    }
    let essentials = stock.essentials(head);
    for item in stock.items(head) {
        let name = head.plain_name(item);
        if (essentials.contains(&item) || !writer.has(&name))
            && let Some(bytes) = stock.read(item)?
            && writer.read(&name, bytes.len() as u64 + 1).as_ref() != Some(&bytes)
        {
            writer.put(&name, bytes)?;
        }
    }
    writer.put("log/checkpoint", log.head().note.clone())?;
    writer.put(PLAIN_HEAD, head.encode())?;
    // Readers of `tlog-tiles` can rely on a partial tile until the full one exists.
    Ok(writer.finish(|name| {
        let path = name
            .strip_prefix("log/")
            .and_then(|path| path.parse::<TilePath>().ok());
        path.is_some_and(|path| !path.is_full() && path.full().is_in(head.size()))
    })?)
}

fn write_encrypted(
    mut writer: Writer,
    stock: &Stock<'_>,
    mut head: Head,
    recipients: &RecipientSet,
    mut checksums: Checksums,
) -> Result<(), DeliveryError> {
    // New keys and a restore give all files new names, so they are written again.
    let resumed = stock.log.entry(stock.history.resumed.unwrap_or(0))?;
    head.salt = sha256(&[&recipients.fingerprint()[..], &resumed].concat())
        .to_vec()
        .into();
    let mut names = BTreeSet::from([ENCRYPTED_HEAD.to_owned(), tail::FILE.to_owned()]);
    let essentials = stock.essentials(&head);
    for item in stock.items(&head) {
        let name = head.blinded_name(item);
        let is_intact = if essentials.contains(&item) {
            writer
                .read(&name, FILE_SIZE_MAX)
                .is_some_and(|bytes| checksums.confirm(&name, &bytes))
        } else {
            writer.has(&name)
        };
        if !is_intact && let Some(bytes) = stock.read(item)? {
            let encrypted = recipients.encrypt(&bytes)?;
            checksums.add(&name, &encrypted);
            writer.put(&name, encrypted)?;
        }
        names.insert(name);
    }
    checksums.save();
    writer.put(ENCRYPTED_HEAD, recipients.encrypt(&head.encode())?)?;
    Ok(writer.finish(|name| !names.contains(name))?)
}
