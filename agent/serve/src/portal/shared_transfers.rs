//! Keeps unfinished downloads in a shared state, so that each range can reach another server.

use std::{
    io::{Read, Seek, Write},
    sync::Arc,
};

use data_encoding::BASE64;
use serde::{Deserialize, Serialize};

use super::{
    archive::{Archive, Layout, Mark},
    transfers::{PER_TENANT_MAX, Receiver, TRANSFERS_MAX, Transfer, ended},
};
use crate::{
    Service, Time,
    database::{Record, Tables},
    error::Result,
    time::DAY,
};

/// Number of bytes in one record. Each has its own transaction, because other servers wait for it.
const PIECE_SIZE: u64 = 512 << 10;

#[derive(Serialize, Deserialize)]
pub(super) struct SharedTransfer {
    id: String,
    token: String,
    tenant: String,
    receiver: Receiver,
    began: Time,
    /// Time of the last mark.
    used: Time,
    layout: Layout,
    pub(super) mark: Mark,
}

impl Record for SharedTransfer {
    const TABLE: &str = "transfers";
}

/// Part of the bytes before the delivery.
#[derive(Serialize, Deserialize)]
struct Piece {
    transfer: String,
    start: u64,
    base64: String,
}

impl Record for Piece {
    const TABLE: &str = "transfer_pieces";
}

impl SharedTransfer {
    pub(super) fn find(tables: Tables<'_>, token: &str, id: &str) -> Result<Self> {
        let found: Option<Self> = tables.first("id = ?", &[&id])?;
        found.filter(|one| one.token == token).ok_or_else(ended)
    }

    /// Fetches the archive that another server has prepared.
    pub(super) fn load(self, tables: Tables<'_>) -> Result<Transfer> {
        let mut head = tempfile::tempfile()?;
        for start in (0..self.layout.head_size()).step_by(PIECE_SIZE as usize) {
            let piece: Option<Piece> = tables.first(
                "transfer = ? AND start = ?",
                &[&self.id, &start.to_string()],
            )?;
            let bytes = piece.and_then(|piece| BASE64.decode(piece.base64.as_bytes()).ok());
            head.write_all(&bytes.ok_or_else(ended)?)?;
        }
        Ok(Transfer {
            id: self.id,
            token: self.token,
            tenant: self.tenant,
            receiver: self.receiver,
            began: self.began,
            archive: Arc::new(Archive::new(self.layout, head)),
        })
    }
}

/// Stores a download that nobody has read yet. Beyond the limits, it replaces the one that was unused for longest.
pub(super) fn add(service: &Service, new: &Transfer) -> Result<()> {
    let layout = &new.archive.layout;
    service.database.write(|tables| {
        tables.delete::<SharedTransfer>(
            "id IN (SELECT id FROM transfers WHERE tenant = ? ORDER BY used DESC, id DESC OFFSET ?)",
            &[&new.tenant, &(PER_TENANT_MAX - 1)],
        )?;
        delete(tables, "id IN (SELECT id FROM transfers ORDER BY used DESC, id DESC OFFSET ?)", &(TRANSFERS_MAX - 1))?;
        tables.put(&SharedTransfer {
            id: new.id.clone(),
            token: new.token.clone(),
            tenant: new.tenant.clone(),
            receiver: new.receiver,
            began: new.began,
            used: new.began,
            layout: layout.clone(),
            mark: Mark::default(),
        })
    })?;
    let mut head = &new.archive.head;
    head.rewind()?;
    for start in (0..layout.head_size()).step_by(PIECE_SIZE as usize) {
        let mut bytes = Vec::new();
        head.take(PIECE_SIZE).read_to_end(&mut bytes)?;
        let piece = Piece {
            transfer: new.id.clone(),
            start,
            base64: BASE64.encode(&bytes),
        };
        service.database.write(|tables| tables.put(&piece))?;
    }
    Ok(())
}

pub(super) fn advance(service: &Service, transfer: &Transfer, mark: Mark) -> Result<()> {
    service.database.write(|tables| {
        let mut stored = SharedTransfer::find(tables, &transfer.token, &transfer.id)?;
        stored.mark.merge(mark);
        stored.used = Time::now();
        tables.put(&stored)
    })
}

pub(super) fn remove(service: &Service, id: &str) -> Result<()> {
    service
        .database
        .write(|tables| delete(tables, "id = ?", &id))
}

/// Deletes the downloads that nobody has read for a day.
pub(crate) fn clean_up(service: &Service) -> Result<()> {
    if !service.database.is_shared() {
        return Ok(());
    }
    service
        .database
        .write(|tables| delete(tables, "used < ?", &(Time::now() + -DAY)))
}

fn delete(tables: Tables<'_>, condition: &str, value: &dyn sql::ToValue) -> Result<()> {
    tables.delete::<SharedTransfer>(condition, &[value])?;
    tables.delete::<Piece>("transfer NOT IN (SELECT id FROM transfers)", &[])
}
