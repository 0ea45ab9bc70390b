//! Publishes snapshots: sends the missing blocks to Kubo in a few streams, then pins the root.

use std::{
    collections::HashSet,
    io::{self, Write},
    thread,
};

use bytes::BytesMut;
use cid::Cid;
use libp2p::futures::{StreamExt, TryStreamExt, future::try_join_all, stream};
use libp2p_identity::PeerId;
use network::{links, shared_blocks};
use protocol::{block::CODEC_RAW, car};
use snapshot::{
    blocks::BlocksError,
    progress::Progress,
    transfer::{self, Check, TransferError},
};
use store::Store;
use tokio::sync::mpsc::{self, Sender};

use super::{
    Kubo, KuboError, QUERIES_MAX,
    form::Boundary,
    rpc::{Car, ImportStats},
};
use crate::{meter::Meter, pinning::pin_name};

/// Number of bytes to send at once.
const PART_SIZE: usize = 256 << 10;
/// Maximum number of parts in the queue of each CAR.
const PARTS_MAX: usize = 8;
/// Number of concurrent CARs. Kubo processes each on one core, alternating between hashing and writing.
const CARS: usize = 2;
/// Maximum number of pinned snapshots whose blocks are assumed to exist on the Kubo node. The latest ones are
/// used.
const KNOWN_ROOTS_MAX: usize = 8;
/// Maximum number of blocks that are remembered as existing, at 16 bytes each.
const KNOWN_BLOCKS_MAX: usize = shared_blocks::SHARED_BLOCKS_MAX;

/// Result of publishing a snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Published {
    /// Number of sent blocks.
    pub blocks: u64,
    /// Bytes of the sent blocks.
    pub bytes: u64,
    /// True if the root was already pinned, under any name.
    pub was_pinned: bool,
}

impl Kubo {
    /// Sends the missing blocks of a snapshot to Kubo, and pins the root under the name of the home.
    ///
    /// Blocks of other pinned snapshots of the home are not sent again. After an interrupted run, Kubo is
    /// asked which blocks it has. If the snapshot is already pinned under another name, nothing changes.
    ///
    /// # Errors
    /// The snapshot is incomplete, or Kubo failed or returned invalid data. A second run does not send the
    /// transferred blocks again.
    pub fn publish(
        &self,
        store: &Store,
        root: &Cid,
        home: &PeerId,
        progress: &Progress,
    ) -> Result<Published, KuboError> {
        let text = root.to_string();
        if self.runtime.block_on(self.rpc.is_pinned(&text))? {
            return Ok(Published {
                was_pinned: true,
                ..Published::default()
            });
        }
        let mut existing = self.known(store, home)?;
        if self.runtime.block_on(self.rpc.has(&text))? {
            existing.extend(self.query_existing(store, root, &existing)?);
        }
        tracing::debug!(%root, known = existing.len(), "publishing");
        let published = self.send(store, root, &existing, progress)?;
        self.pin(root, home).map(|()| published)
    }

    /// Like [`Self::publish`], but asks Kubo for each block instead of trusting its pins.
    pub(crate) fn complete(
        &self,
        store: &Store,
        root: &Cid,
        home: &PeerId,
        progress: &Progress,
    ) -> Result<Published, KuboError> {
        let existing = self.query_existing(store, root, &HashSet::new())?;
        let published = self.send(store, root, &existing.into_iter().collect(), progress)?;
        if !self.is_pinned(root)? {
            self.pin(root, home)?;
        }
        Ok(published)
    }

    fn pin(&self, root: &Cid, home: &PeerId) -> Result<(), KuboError> {
        let (text, name) = (root.to_string(), pin_name(home));
        let pinned = self.rpc.pin_add(&text, &name);
        let pinned = self.runtime.block_on(pinned).map_err(|cause| match cause {
            // The blocks were removed meanwhile, by another client or by garbage collection.
            KuboError::Reported { .. } => KuboError::Incomplete {
                root: *root,
                cause: Box::new(cause),
            },
            other => other,
        })?;
        self.check_root(root, &pinned)
    }

    /// Returns the blocks that certainly exist on the Kubo node: those of this home's latest pinned
    /// snapshots.
    fn known(&self, store: &Store, home: &PeerId) -> Result<HashSet<[u8; 16]>, KuboError> {
        let pinned: HashSet<Cid> = self.pins(home)?.into_iter().collect();
        let listed = snapshot::catalog::snapshots(store).map_err(TransferError::from)?;
        let roots = listed.into_iter().rev().map(|(root, _)| root);
        let roots = roots.filter(|root| pinned.contains(root));
        let roots = roots.take(KNOWN_ROOTS_MAX).collect();
        let blocks = shared_blocks::blocks_under(store, roots, KNOWN_BLOCKS_MAX)
            .map_err(TransferError::from)?;
        Ok(blocks.into_iter().collect())
    }

    /// Asks Kubo which of the other blocks of a snapshot exist.
    fn query_existing(
        &self,
        store: &Store,
        root: &Cid,
        known: &HashSet<[u8; 16]>,
    ) -> Result<Vec<[u8; 16]>, KuboError> {
        let mut unknown = Vec::new();
        let mut nodes = HashSet::from([*root]);
        let mut todo = vec![*root];
        while let Some(cid) = todo.pop() {
            let block = store.get(&cid).map_err(BlocksError::from)?;
            // Reading the block for sending reports missing and damaged ones.
            let node = block.and_then(|block| block.verify().ok());
            let links = node
                .and_then(|node| links::links(&node).ok())
                .unwrap_or_default();
            unknown.push(cid);
            for link in links {
                let is_known =
                    links::short_digest(&link.cid).is_some_and(|short| known.contains(&short));
                if link.cid.codec() == CODEC_RAW {
                    if !is_known {
                        unknown.push(link.cid);
                    }
                } else if !is_known && nodes.insert(link.cid) {
                    todo.push(link.cid);
                }
            }
            if unknown.len() > KNOWN_BLOCKS_MAX {
                break;
            }
        }
        let rpc = &self.rpc;
        let answers = stream::iter(unknown)
            .map(|cid| async move {
                let is_there = rpc.has(&cid.to_string()).await?;
                Ok::<_, KuboError>(links::short_digest(&cid).filter(|_| is_there))
            })
            .buffer_unordered(QUERIES_MAX)
            .try_filter_map(|found| async move { Ok(found) });
        self.runtime.block_on(answers.try_collect())
    }

    /// Sends all missing blocks, distributed over several CARs. A separate thread reads and verifies them
    /// ahead of the network.
    fn send(
        &self,
        store: &Store,
        root: &Cid,
        existing: &HashSet<[u8; 16]>,
        progress: &Progress,
    ) -> Result<Published, KuboError> {
        let (mut forms, mut cars) = (Vec::new(), Vec::new());
        for _ in 0..CARS {
            let boundary =
                Boundary::random().map_err(|cause| KuboError::Client(Box::new(cause)))?;
            let kind = boundary.content_type();
            let (sender, parts) = mpsc::channel(PARTS_MAX);
            forms.push(Form::new(sender, boundary, self.limit.clone()));
            cars.push(Car { kind, parts });
        }
        thread::scope(|scope| {
            let reading = thread::Builder::new()
                .name("publish".into())
                .spawn_scoped(scope, move || {
                    let is_wanted = |cid: &Cid| {
                        links::short_digest(cid).is_none_or(|short| !existing.contains(&short))
                    };
                    write(store, root, &is_wanted, forms, progress)
                })
                .map_err(KuboError::Thread)?;
            // If one fails, this cancels the others.
            let sent = try_join_all(cars.into_iter().map(|car| self.rpc.dag_import(car)));
            let sent = self.runtime.block_on(sent);
            let written = reading.join().expect("the thread does not panic");
            match (written, sent) {
                (Ok((counts, bytes)), Ok(stats)) => {
                    for (blocks, ImportStats { block_count: came }) in counts.iter().zip(stats) {
                        if came != *blocks {
                            return Err(KuboError::Malformed {
                                call: "dag/import",
                                what: format!("{came} of {blocks} blocks imported"),
                            });
                        }
                    }
                    Ok(Published {
                        blocks: counts.iter().sum(),
                        bytes,
                        was_pinned: false,
                    })
                }
                (Err(error), _) if !is_hung_up(&error) => Err(error.into()),
                (_, Err(error)) => Err(error),
                (Err(error), Ok(_)) => Err(error.into()),
            }
        })
    }
}

/// Writes the missing blocks of a snapshot to the forms in turn, starting with the root. Returns the number
/// of blocks in each form, and the total number of bytes.
fn write(
    store: &Store,
    root: &Cid,
    is_wanted: &dyn Fn(&Cid) -> bool,
    forms: Vec<Form>,
    progress: &Progress,
) -> Result<([u64; CARS], u64), TransferError> {
    let mut cars = Vec::new();
    for mut form in forms {
        form.begin().map_err(form_error)?;
        cars.push(car::Writer::new(form, &[*root]).map_err(form_error)?);
    }
    let mut counts = [0; CARS];
    let mut turns = (0..CARS).cycle();
    let take = |cid: &Cid, bytes: &[u8]| {
        let turn = turns.next().expect("it goes round");
        counts[turn] += 1;
        cars[turn].write_checked(cid, bytes).map_err(form_error)
    };
    let written =
        transfer::for_each_unique_block(store, root, Check::Checksum, is_wanted, progress, take);
    for car in cars {
        let form = car.finish().map_err(form_error)?;
        match &written {
            Ok(_) => form.end().map_err(form_error)?,
            Err(_) => form.abort(),
        }
    }
    written.map(|(_, bytes)| (counts, bytes))
}

fn form_error(cause: io::Error) -> TransferError {
    let path = "the CAR".into();
    TransferError::Write { path, cause }
}

/// Returns true if the other side closed the connection. The response then contains the reason.
fn is_hung_up(error: &TransferError) -> bool {
    matches!(error, TransferError::Write { cause, .. } if cause.kind() == io::ErrorKind::BrokenPipe)
}

/// Multipart form that contains a CAR, sent in parts of equal size.
struct Form {
    sender: Sender<Result<bytes::Bytes, io::Error>>,
    boundary: Boundary,
    limit: Option<Meter>,
    buffer: BytesMut,
}

impl Form {
    fn new(
        sender: Sender<Result<bytes::Bytes, io::Error>>,
        boundary: Boundary,
        limit: Option<Meter>,
    ) -> Self {
        let buffer = BytesMut::with_capacity(PART_SIZE);
        Self {
            sender,
            boundary,
            limit,
            buffer,
        }
    }

    fn begin(&mut self) -> io::Result<()> {
        let head = self.boundary.head();
        self.write_all(head.as_bytes())
    }

    fn end(mut self) -> io::Result<()> {
        let tail = self.boundary.tail();
        self.write_all(tail.as_bytes())?;
        self.send()
    }

    /// Aborts the request.
    fn abort(self) {
        let error = io::Error::other("cannot read the snapshot");
        // Sending fails if the request has already ended.
        let _ = self.sender.blocking_send(Err(error));
    }

    fn send(&mut self) -> io::Result<()> {
        let part = self.buffer.split().freeze();
        self.buffer.reserve(PART_SIZE);
        while let Some(Err(pause)) = self.limit.as_ref().map(|limit| limit.take(part.len()))
            && !self.sender.is_closed()
        {
            thread::sleep(pause);
        }
        self.sender
            .blocking_send(Ok(part))
            .map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}

impl Write for Form {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let taken = bytes.len().min(PART_SIZE - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..taken]);
        if self.buffer.len() == PART_SIZE {
            self.send()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
