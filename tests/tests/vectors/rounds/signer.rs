//! A log in memory with fixed keys and times.

use std::collections::BTreeMap;

use cid::Cid;
use protocol::log::{
    checkpoint::SignedCheckpoint,
    entry::{Action, Control, Entry, EntryFields, Outcome, Session, Tenant},
    keys::{key_statement, origin_of, recovery_commitment},
    proof::UnverifiedProof,
    tree::{self, Hash, TreeError, leaf_hash, node_over},
};
use protocol::note::VerifierKey;
use snapshot::keys::log::LogKey;
use souverain_tests::log::checkpoint;
use store::log::LogWriter;
use tlog::{Inclusions, state::is_control};

const START_MS: u64 = 1_767_323_045_000;

#[derive(Clone)]
pub(super) struct Signer {
    /// Byte of the member `tenant`, and of the seed of the recovery key. The key of an epoch has the sum of both.
    id: u8,
    epoch: u8,
    pub(super) entries: Vec<Entry>,
}

pub(super) fn key(seed: u8) -> LogKey {
    LogKey::new(&[seed; 32].into())
}

impl Signer {
    pub(super) fn begin(id: u8) -> Self {
        let mut log = Self {
            id,
            epoch: 1,
            entries: Vec::new(),
        };
        let genesis = Control::Genesis {
            key: *log.key().public().as_bytes(),
            recovery: recovery_commitment(key(id).public().as_bytes()),
        };
        log.change_keys(&log.key(), genesis);
        log
    }

    pub(super) fn size(&self) -> u64 {
        self.entries.len() as u64
    }

    pub(super) fn key(&self) -> LogKey {
        key(self.id + self.epoch)
    }

    pub(super) fn vkey(&self) -> VerifierKey {
        let origin = origin_of(&self.entries[0].cid());
        VerifierKey::new(origin.as_str(), self.key().public().as_bytes()).expect("a key")
    }

    pub(super) fn fields(&self, action: Action, subject: Vec<Cid>) -> EntryFields {
        EntryFields {
            tenant: Tenant([self.id; 16]),
            epoch: self.epoch.into(),
            seq: self.size(),
            prev: self.entries.last().map(Entry::cid),
            time_ms: START_MS + self.size() * 1000,
            session: Session(0x019b_7c5e_9d08_7cc3_98c4_dc0c_0c07_398f_u128.to_be_bytes()),
            actor: "12D3KooWPjceQrSwdWXPyLLeABRXmuqt69Rg3sBYbU1Nft9HyQ6X".to_owned(),
            action,
            outcome: Outcome::Ok,
            subject,
            commit: BTreeMap::new(),
            sealed: None,
            control: None,
        }
    }

    pub(super) fn sign(&mut self, fields: EntryFields) -> Entry {
        let entry = self.key().sign_entry(fields).expect("signs");
        self.entries.push(entry.clone());
        entry
    }

    pub(super) fn add(&mut self, action: Action, subject: Vec<Cid>) -> Entry {
        self.sign(self.fields(action, subject))
    }

    pub(super) fn rotate(&mut self) {
        let (key, proof) = self.next_key();
        self.change_keys(&self.key(), Control::Rotate { key, proof });
        self.epoch += 1;
    }

    /// Revokes the last entry.
    pub(super) fn recover(&mut self) {
        let secret = key(self.id);
        let (key, proof) = self.next_key();
        self.epoch += 1;
        let recovery = Control::Recover {
            from: self.size() - 1,
            key,
            proof,
            reveal: *secret.public().as_bytes(),
            recovery: recovery_commitment(&[9; 32]),
        };
        self.change_keys(&secret, recovery);
    }

    pub(super) fn root(&self, size: u64) -> Hash {
        tree::root(size, self.nodes()).expect("a root")
    }

    /// Returns the proof of the last entry, with a checkpoint that any key signs.
    pub(super) fn prove(&self, key: &LogKey) -> UnverifiedProof {
        let index = self.size() - 1;
        let hashes = tree::prove_inclusion(index, self.size(), self.nodes()).expect("proves");
        let entry = self.entries.last().map(|entry| entry.bytes().to_vec());
        UnverifiedProof::new(index, hashes, self.checkpoint(key), entry).expect("a proof")
    }

    pub(super) fn bundle(&self) -> Vec<u8> {
        let folder = tempfile::tempdir().expect("a folder");
        let (mut writer, _) =
            LogWriter::open(&folder.path().join("log"), is_control).expect("opens");
        writer
            .stage(&Vec::from_iter(self.entries.iter().map(Entry::bytes)))
            .expect("stages");
        writer
            .publish(self.checkpoint(&self.key()).to_string().as_bytes())
            .expect("publishes");
        let reader = writer.reader().expect("reads").expect("a log");
        let last = self.size() - 1;
        let mut bytes = Vec::new();
        tlog::write_bundle(&reader, 0..=last, &Inclusions::default(), &mut bytes).expect("writes");
        bytes
    }

    fn checkpoint(&self, key: &LogKey) -> SignedCheckpoint {
        checkpoint(key, self.vkey().name(), self.size(), self.root(self.size()))
    }

    fn nodes(&self) -> impl FnMut(u8, u64) -> Result<Hash, TreeError> {
        let leaves = Vec::from_iter(self.entries.iter().map(|entry| leaf_hash(entry.bytes())));
        move |level: u8, index: u64| {
            Ok(node_over(
                &leaves[(index as usize) << level..][..1_usize << level],
            ))
        }
    }

    fn next_key(&self) -> ([u8; 32], [u8; 64]) {
        let next = key(self.id + self.epoch + 1);
        let public = *next.public().as_bytes();
        let origin = origin_of(&self.entries[0].cid());
        let prev = self.entries.last().expect("a genesis").cid();
        (
            public,
            next.sign(&key_statement(
                Tenant([self.id; 16]),
                &origin,
                self.size(),
                &prev,
                &public,
            )),
        )
    }

    fn change_keys(&mut self, signer: &LogKey, control: Control) {
        let mut fields = self.fields(control.action(), Vec::new());
        fields.control = Some(control);
        self.entries.push(signer.sign_entry(fields).expect("signs"));
    }
}
