//! Fetches the snapshots of an owner who has only an identity left.

use std::sync::Mutex;

use cid::Cid;
use libp2p::Multiaddr;
use memchr::memmem;
use network::{
    control::hold::{Answer, HeldSnapshot, Owner, Owners, Refusal, Request, nonce_prefix},
    lock::StartError,
    node::{SwarmKey, peer_of},
};
use protocol::block::Block;
use snapshot::{
    federation::{ADDRESSES_MAX, Invite},
    keys::Identities,
    progress::Progress,
};
use store::Store;

use super::{
    PeerError, erasures,
    error::refusal,
    link::{Remote, TemporaryNode},
};
use crate::{holder::CopyError, pull::Scope};

/// Maximum number of pages of nonces.
const PAGES_MAX: u32 = 256;
/// Maximum number of decrypted nonces, and of owners.
const OWNERS_MAX: usize = 64;

/// Checkpoint of a log, and some of its entries. Neither is verified.
pub type LogPart = (Vec<u8>, Vec<Vec<u8>>);

/// Connection to a holder that has accepted the proof of an identity.
#[derive(Debug)]
pub struct Recovery {
    pub holder: Invite,
    /// Nodes that have registered a recipient of the identities; never empty. Any member of the holder can register any
    /// recipient.
    pub owners: Vec<RecoveredOwner>,
    node: TemporaryNode,
    remote: Remote,
    identities: Identities,
    /// Snapshots that the holder was last asked to lend.
    lent: Mutex<Vec<Cid>>,
}

/// Connection to a peer without a proof, for the snapshots that it shares with everyone.
#[derive(Debug)]
pub struct Guest {
    node: TemporaryNode,
    remote: Remote,
}

#[derive(Clone, Debug)]
pub struct RecoveredOwner {
    pub invite: Invite,
    /// Snapshots in the order of their arrival.
    pub snapshots: Vec<HeldSnapshot>,
    pub account: String,
}

impl Guest {
    /// Starts a node with a random key. The addresses must end with one peer id.
    pub fn new(addresses: &[Multiaddr], private: Option<SwarmKey>) -> Result<Self, CopyError> {
        let first = addresses.first().cloned().unwrap_or_else(Multiaddr::empty);
        let peer = peer_of(&first).map_err(|error| PeerError::Start(StartError::Node(error)))?;
        let addresses = addresses
            .iter()
            .filter(|one| peer_of(one).ok() == Some(peer));
        let addresses: Vec<Multiaddr> = addresses.take(ADDRESSES_MAX).cloned().collect();
        Ok(Self {
            node: TemporaryNode::guest(private)?,
            remote: Remote { peer, addresses },
        })
    }

    pub(crate) fn blocks(
        &self,
        cids: &[Cid],
        progress: &Progress,
    ) -> Result<Vec<Block>, CopyError> {
        self.node.blocks(&self.remote, cids, progress)
    }
}

impl Recovery {
    /// Connects to a holder with a random node key, and proves the identities. The addresses must end with one peer id.
    pub fn open(
        addresses: &[Multiaddr],
        identities: &Identities,
        private: Option<SwarmKey>,
        progress: &Progress,
    ) -> Result<Self, CopyError> {
        let Guest { node, remote } = Guest::new(addresses, private)?;
        let peer = remote.peer;
        let (mut holder, mut owners) = (None, Vec::<RecoveredOwner>::new());
        let (nonces, has_damage) = decrypt_nonces(&node, &remote, identities, progress)?;
        for nonce in nonces {
            let proven: Owners = match node.ask(&remote, &Request::Prove(nonce), progress)? {
                Answer::Owners(proven) if proven.holder.peer == peer => *proven,
                _ => return Err(PeerError::Unexpected.into()),
            };
            holder = Some(proven.holder);
            for Owner { account, invite } in proven.owners {
                if owners.len() == OWNERS_MAX || owners.iter().any(|one| one.account == account) {
                    continue;
                }
                let request = Request::List {
                    account: account.clone(),
                };
                let Answer::Snapshots(snapshots) = node.ask(&remote, &request, progress)? else {
                    return Err(PeerError::Unexpected.into());
                };
                owners.push(RecoveredOwner {
                    invite,
                    snapshots,
                    account,
                });
            }
        }
        let holder = holder.filter(|_| !owners.is_empty());
        let unknown = match has_damage {
            true => PeerError::DamagedRecords,
            false => PeerError::NoIdentity,
        };
        Ok(Self {
            holder: Invite {
                addresses: remote.addresses.clone(),
                ..holder.ok_or(unknown)?
            },
            owners,
            node,
            remote,
            identities: identities.clone(),
            lent: Mutex::default(),
        })
    }

    /// Fetches the blocks of a snapshot that a store lacks, and commits them. Returns their number.
    pub fn fetch(
        &self,
        root: &Cid,
        scope: &Scope,
        into: &Store,
        progress: &Progress,
    ) -> Result<u64, CopyError> {
        let (root, to) = (*root, self.node.peer);
        self.ask(&Request::Lend { root, to }, progress)?;
        let report = self.node.pull(&self.remote, &root, scope, into, progress)?;
        Ok(report.blocks)
    }

    pub(crate) fn holds(&self, root: &Cid) -> bool {
        self.owners_of(root).next().is_some()
    }

    /// Iterates over the owners for which the peer holds a snapshot.
    pub fn owners_of(&self, root: &Cid) -> impl Iterator<Item = &RecoveredOwner> {
        let owners = self.owners.iter();
        owners.filter(move |owner| owner.snapshots.iter().any(|held| held.root == *root))
    }

    /// Returns those blocks of some snapshots that the holder has.
    pub(crate) fn blocks(
        &self,
        roots: &[Cid],
        cids: &[Cid],
        progress: &Progress,
    ) -> Result<Vec<Block>, CopyError> {
        let (mut wanted, mut found) = (cids.to_vec(), Vec::<Block>::new());
        // A loan can have ended.
        for is_retry in [false, true] {
            let mut lent = self.lent.lock().expect("no panic while it is held");
            if is_retry || !roots.iter().all(|root| lent.contains(root)) {
                for &root in roots.iter().filter(|root| self.holds(root)) {
                    let to = self.node.peer;
                    self.ask(&Request::Lend { root, to }, progress)?;
                }
                *lent = roots.to_vec();
            }
            drop(lent);
            found.extend(self.node.blocks(&self.remote, &wanted, progress)?);
            wanted.retain(|cid| found.iter().all(|block| block.cid() != cid));
            if wanted.is_empty() {
                break;
            }
        }
        Ok(found)
    }

    /// Returns the holder's copy of the owner's log from the entry `first` on, as much as fits into one answer. Returns `None` if
    /// the holder has no copy.
    pub fn log(
        &self,
        owner: &RecoveredOwner,
        first: u64,
        progress: &Progress,
    ) -> Result<Option<LogPart>, CopyError> {
        let account = owner.account.clone();
        let request = Request::Log { account, first };
        match self.ask(&request, progress)? {
            Answer::Done => Ok(None),
            Answer::Log {
                checkpoint,
                entries,
            } => Ok(Some((
                checkpoint.0,
                entries.into_iter().map(|entry| entry.0).collect(),
            ))),
            _ => Err(PeerError::Unexpected.into()),
        }
    }

    /// Returns the signed list of erasures of an owner, which is not verified.
    pub fn erasures(
        &self,
        owner: &RecoveredOwner,
        progress: &Progress,
    ) -> Result<Option<Vec<u8>>, CopyError> {
        erasures::fetch(&|request| self.ask(request, progress), Some(&owner.account))
    }

    /// Sends a request, and proves the identities again if needed. A holder forgets a proof when it restarts, and after a week.
    fn ask(&self, request: &Request, progress: &Progress) -> Result<Answer, CopyError> {
        match self.node.ask(&self.remote, request, progress) {
            Err(error) if matches!(refusal(&error), Some(Refusal::NotHeld)) => {}
            answer => return answer,
        }
        let (nonces, _) = decrypt_nonces(&self.node, &self.remote, &self.identities, progress)?;
        for nonce in nonces {
            self.node
                .ask(&self.remote, &Request::Prove(nonce), progress)?;
        }
        self.node.ask(&self.remote, request, progress)
    }
}

/// Returns the nonces that the holder has encrypted to the identities, for this node, and true if it has damaged records.
fn decrypt_nonces(
    node: &TemporaryNode,
    remote: &Remote,
    identities: &Identities,
    progress: &Progress,
) -> Result<(Vec<blake3::Hash>, bool), CopyError> {
    let prefix = nonce_prefix(&remote.peer, &node.peer);
    let (mut nonces, mut is_damaged) = (Vec::new(), false);
    for page in 0..PAGES_MAX {
        let answer = node.ask(remote, &Request::Nonces { page }, progress)?;
        let Answer::Nonces {
            encrypted,
            is_last,
            has_damage,
        } = answer
        else {
            return Err(PeerError::Unexpected.into());
        };
        is_damaged |= has_damage;
        let decrypt = |file: &[u8]| decrypt_nonce(file, &prefix, identities);
        nonces.extend(encrypted.iter().filter_map(|file| decrypt(&file.0)));
        if is_last {
            break;
        }
    }
    nonces.truncate(OWNERS_MAX);
    Ok((nonces, is_damaged))
}

fn decrypt_nonce(file: &[u8], prefix: &str, identities: &Identities) -> Option<blake3::Hash> {
    // No holder may make this node ask for a passphrase, or spend gigabytes on one.
    if memmem::find(file, b"-> scrypt").is_some() {
        return None;
    }
    let plain = identities.decrypt(file).ok()?;
    blake3::Hash::from_slice(plain.strip_prefix(prefix.as_bytes())?).ok()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use libp2p::PeerId;
    use snapshot::{
        home::{Home, InitOptions},
        keys::NoPrompt,
    };

    use super::*;

    #[test]
    fn returns_only_nonces_for_this_holder_and_this_client() {
        let directory = tempfile::tempdir().expect("a directory");
        let home = Home::init(directory.path(), &InitOptions::default()).expect("a home");
        let files = [home.identity_path().expect("an identity")];
        let identities = Identities::load(&files, None, Arc::new(NoPrompt)).expect("loads");
        let recipients = home.default_recipients().expect("recipients");
        let [holder, client, other] = [(); 3].map(|()| PeerId::random());
        let expected = nonce_prefix(&holder, &client);
        for (prefix, len, is_returned) in [
            (expected.clone(), 32, true),
            (expected.clone(), 33, false),
            (nonce_prefix(&other, &client), 32, false),
            (nonce_prefix(&holder, &other), 32, false),
            (String::new(), 32, false),
        ] {
            let plain = [prefix.as_bytes(), &vec![7; len]].concat();
            let file = recipients.encrypt(&plain).expect("encrypts");
            let nonce = decrypt_nonce(&file, &expected, &identities);
            assert_eq!(nonce.is_some(), is_returned, "{prefix} {len}");
        }
    }
}
