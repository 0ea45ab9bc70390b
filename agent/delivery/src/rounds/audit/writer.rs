//! Writes the bundle of all tenants, with the changes of one round in memory at a time.

use std::io::Write;

use cid::Cid;
use protocol::{
    block::{BLOCK_SIZE_MAX, CODEC_DAG_CBOR},
    car,
    log::bundle::BundleError,
};
use snapshot::{clock, home::Home};
use store::log::BUNDLE_WIDTH;
use tlog::{BundleFileError, statement::stored::digest, witness_journal};

use crate::{
    DeliveryError,
    format::{
        audit::{Head, PART_LEN, Section, Transcript},
        round::Label,
    },
    rounds::{RoundLog, reading},
};

/// Number of cosignatures or names in one block.
const LIST_LEN: usize = 256;

/// Content of a bundle that the operator chooses.
#[derive(Clone, Debug, Default)]
pub struct Disclosed {
    pub operator: Option<String>,
    pub names: Vec<(Label, String)>,
    pub policy: Option<String>,
    pub forks: Vec<String>,
}

struct Output<W> {
    car: car::Writer<W>,
    transcript: Transcript,
}

/// Writes all rounds so far, and returns the number of entries. Adds no entry to the log.
pub fn write_bundle(
    log: &RoundLog,
    with: Disclosed,
    out: impl Write,
) -> Result<u64, DeliveryError> {
    let time_ms = clock::now_ms();
    let reader = log.reader()?;
    let key = tlog::signing_key(&Home::open(log.path())?, &tlog::key_history(&reader)?)?;
    if reading::newest_round(&reader)?.is_none() {
        return Err(no_rounds());
    }
    let replica = log.replica();
    let mut head = Head::new(&reader.head().note);
    head.set_time(time_ms);
    head.operator = with.operator;
    head.policy = with.policy;
    head.forks = with.forks;
    head.forks
        .extend(replica.fork()?.map(|fork| fork.to_string()));
    let mut output = Output::begin(out, &head.encode())?;
    let size = reader.head().size;
    for first in (0..size).step_by(BUNDLE_WIDTH as usize) {
        for entry in reader.entries(first..size.min(first + BUNDLE_WIDTH))? {
            output.write(&entry)?;
        }
    }
    for some in
        witness_journal::cosignatures(replica.directory(), &reader.head().note)?.chunks(LIST_LEN)
    {
        output.write(
            &Section::Cosignatures(some.iter().map(ToString::to_string).collect()).encode(),
        )?;
    }
    log.each_changes(&reader, 0, |round, changes| {
        let mut parts = changes.chunks(PART_LEN).peekable();
        while let Some(part) = parts.next() {
            let section = Section::Changes {
                round: round.seq,
                part: part.to_vec().into(),
                last: parts.peek().is_none(),
            };
            output.write(&section.encode())?;
        }
        Ok(())
    })?;
    for some in with.names.chunks(LIST_LEN) {
        output.write(&Section::Names(some.to_vec()).encode())?;
    }
    let signature = key.sign(&output.transcript.message());
    output.write(&Section::Signature(signature.to_vec().into()).encode())?;
    output.car.finish().map_err(BundleFileError::Write)?;
    Ok(size)
}

pub(super) fn no_rounds() -> DeliveryError {
    DeliveryError::not_allowed(
        "the log of rounds has no round yet",
        "on the server, each run of a plan with `--each-tenant` adds one",
    )
}

impl<W: Write> Output<W> {
    fn begin(out: W, head: &[u8]) -> Result<Self, BundleFileError> {
        if head.len() > BLOCK_SIZE_MAX || Head::parse(head).is_none() {
            return Err(BundleError::TooLong { what: "root" }.into());
        }
        let car = car::Writer::new(out, &[cid_of(head)]).map_err(BundleFileError::Write)?;
        let mut output = Self {
            car,
            transcript: Transcript::default(),
        };
        output.write(head)?;
        Ok(output)
    }

    fn write(&mut self, block: &[u8]) -> Result<(), BundleFileError> {
        let cid = cid_of(block);
        self.transcript.add(&cid);
        self.car
            .write_checked(&cid, block)
            .map_err(BundleFileError::Write)
    }
}

fn cid_of(block: &[u8]) -> Cid {
    Cid::new_v1(CODEC_DAG_CBOR, *digest(block).hash())
}
