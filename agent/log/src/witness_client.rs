//! Requests cosignatures for the node's own log from witnesses, as in <https://c2sp.org/tlog-witness>.
//!
//! The node does not store which size a witness cosigned last. The witness returns it, and then gets a consistency proof
//! from that size. A larger size than that of the log shows that the home was restored from a backup. The client then
//! requests the checkpoint that the witness cosigned: the log itself signed it, so it is a proof.

use std::{path::Path, time::Duration};

use data_encoding::HEXLOWER;
use libp2p::{
    PeerId,
    futures::{StreamExt, stream},
};
use network::{node::Handle, web};
use protocol::{
    log::{
        checkpoint::{Checkpoint, SignedCheckpoint, UnverifiedCheckpoint},
        cosignature::{self, CosignatureError, CosignerKey},
        fork::{Blame, Evidence, Fork, Signer},
        keys::KeyHistory,
        replica::AddCheckpoint,
        tree::{prove_consistency, prove_prefix},
        witness::{ANSWER_SIZE_MAX, WitnessError, WitnessResponse},
    },
    note::{NoteError, SignatureLine, VerifierKey},
};
use reqwest::{Client, RequestBuilder, Url};
use sha2::{Digest, Sha256};
use store::{
    StoreError,
    log::{LogReader, LogWriter},
};
use tokio::time::timeout;

use super::{
    LogError,
    paths::own_dir,
    policy::Witness,
    state::{is_control, key_history, verified_checkpoint},
};

/// Timeout for one answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of concurrent requests.
const CONCURRENT_MAX: usize = 32;
/// Timeout for all requests to one witness.
pub(crate) const WITNESS_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of requests to one witness. The first one returns the size that it cosigned last, which other clients can
/// increase meanwhile.
const ATTEMPTS_MAX: usize = 3;

/// HTTP status of a witness that does not accept the key of the log, or has a proof that the log was forked.
const FORBIDDEN: u16 = 403;

/// Reason why a witness did not cosign.
#[derive(Debug, thiserror::Error)]
pub enum CosignError {
    /// The witness cannot be reached, or the connection was lost.
    #[error("cannot reach the witness")]
    Reach(#[source] web::Cause),
    /// The answer is malformed.
    #[error("the witness sent an invalid answer")]
    Answer(#[source] WitnessError),
    #[error("the witness answered with status {status}: {}", describe_status(*status))]
    Refused {
        /// HTTP status code.
        status: u16,
    },
    /// The witness refuses the log, although it has accepted the same key before.
    #[error(
        "the witness refuses the log, although it knows the key: it probably has a proof that the log was forked"
    )]
    Frozen,
    /// The answer contains no valid cosignature of the witness.
    #[error("the cosignature is invalid")]
    Cosignature(#[source] CosignatureError),
    /// The witness has cosigned a newer version of the log.
    #[error("the witness has cosigned {seen} entries of the log, but the home has {size}")]
    Behind {
        /// Number of cosigned entries.
        seen: u64,
        /// Number of entries in the home.
        size: u64,
        /// Cosigned checkpoint with the signature of the log, if the witness returned it.
        shown: Option<Box<SignedCheckpoint>>,
    },
    /// The witness has cosigned another history of the log.
    #[error("the witness has cosigned {seen} other entries of the log")]
    Forked {
        /// Number of cosigned entries.
        seen: u64,
        /// Cosigned checkpoint with the signature of the log, and the fork proof, if the witness returned it.
        proof: Option<Box<(SignedCheckpoint, Fork)>>,
    },
    #[error("the witness did not answer in time")]
    Slow,
    /// Other clients submitted newer checkpoints of the log at the same time.
    #[error("other clients submitted newer checkpoints at the same time")]
    Overtaken,
    /// The tree of the log cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl CosignError {
    /// Returns true if the witness knows another version of the log: the home was restored from a backup, or its key is
    /// used elsewhere.
    #[must_use]
    pub fn is_log_mismatch(&self) -> bool {
        matches!(self, Self::Behind { .. } | Self::Forked { .. })
    }

    /// Returns true if the witness rejects the log or its key, and will do so again.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        matches!(self, Self::Frozen | Self::Refused { status: FORBIDDEN })
    }
}

/// Describes an HTTP status for which the specification defines no reaction.
fn describe_status(status: u16) -> &'static str {
    match status {
        400 => "malformed request",
        FORBIDDEN => "it knows another key of the log, or has a proof that the log was forked",
        404 => "it does not know the log, or is not at this URL",
        422 => "the consistency proof is invalid",
        503 => "it is busy",
        300..400 => "it redirects to another URL",
        _ => "not an answer of a witness",
    }
}

/// Result for each witness, in order.
pub type Answers = Vec<Result<SignatureLine, CosignError>>;

/// Requests cosignatures for the latest checkpoint of a log from several witnesses at the same time. Returns the checkpoint
/// and the answers. Blocks the thread.
///
/// # Errors
/// The log is invalid, or the HTTP client cannot be started.
pub fn cosign(
    reader: &LogReader,
    witnesses: &[Witness],
) -> Result<(Checkpoint, Answers), LogError> {
    cosign_with_timeout(reader, witnesses, WITNESS_TIMEOUT)
}

/// Same as [`cosign`], with a timeout for each witness.
pub fn cosign_with_timeout(
    reader: &LogReader,
    witnesses: &[Witness],
    timeout_after: Duration,
) -> Result<(Checkpoint, Answers), LogError> {
    let client = client()?;
    let witnesses = witnesses.iter().map(|Witness { key, url }| {
        let address = WitnessAddress::Http(&client, url);
        (key, address)
    });
    let witnesses = witnesses.collect();
    let runtime = web::runtime();
    let runtime = runtime.map_err(|cause| LogError::Client(cause.into()))?;
    runtime.block_on(async { request_cosignatures(reader, witnesses, timeout_after).await })
}

pub(crate) fn client() -> Result<Client, LogError> {
    let client = web::client().timeout(ANSWER_TIMEOUT).build();
    client.map_err(|cause| LogError::Client(cause.into()))
}

/// Requests cosignatures over HTTP and libp2p. See [`cosign`].
pub(crate) async fn request_cosignatures(
    reader: &LogReader,
    witnesses: Vec<(&CosignerKey, WitnessAddress<'_>)>,
    timeout_after: Duration,
) -> Result<(Checkpoint, Answers), LogError> {
    let keys = key_history(reader)?;
    let checkpoint = verified_checkpoint(reader, &keys)?;
    // Leave out existing cosignatures: witnesses do not need them, and limit the request size.
    let of_log = keys.checkpoint_keys(checkpoint.checkpoint().size());
    let bare = of_log.into_iter().find_map(|key| checkpoint.only(key).ok());
    let checkpoint = bare.unwrap_or(checkpoint);
    let requests = witnesses.into_iter().map(|(key, address)| CosignRequest {
        address,
        reader,
        keys: &keys,
        checkpoint: &checkpoint,
        key,
    });
    let answers: Vec<_> = requests
        .map(|request| request.run_with_timeout(timeout_after))
        .collect();
    let answers = stream::iter(answers)
        .buffered(CONCURRENT_MAX)
        .collect()
        .await;
    Ok((checkpoint.checkpoint().clone(), answers))
}

/// Adds cosignatures to the latest checkpoint of the own log. Durable on return. Returns `None` if the log has another
/// checkpoint by now.
///
/// # Errors
/// The log cannot be written or is invalid, or a cosignature is invalid.
pub fn add_cosignatures(
    home: &Path,
    checkpoint: &Checkpoint,
    cosignatures: &[(&CosignerKey, SignatureLine)],
) -> Result<Option<SignedCheckpoint>, LogError> {
    let (mut writer, _) = LogWriter::open(&own_dir(home), is_control)?;
    let reader = writer.reader()?.ok_or(LogError::Empty)?;
    let keys = key_history(&reader)?;
    let mut cosigned = verified_checkpoint(&reader, &keys)?;
    if cosigned.checkpoint() != checkpoint {
        return Ok(None);
    }
    for (key, line) in cosignatures {
        cosignature::add(&mut cosigned, key, line.clone())?;
    }
    let note = cosigned.to_string();
    super::witness_journal::append(&own_dir(home), note.as_bytes())?;
    if note.as_bytes() != reader.head().note {
        writer.publish(note.as_bytes())?;
    }
    for (key, _) in cosignatures {
        if let Err(error) = super::last_cosignatures::keep(home, key, &cosigned) {
            tracing::warn!(%error, "cannot keep a cosignature for the audit");
        }
    }
    Ok(Some(cosigned))
}

/// Address of a witness.
pub(crate) enum WitnessAddress<'a> {
    /// HTTP, with the prefix for `/add-checkpoint`.
    Http(&'a Client, &'a Url),
    /// Member of the federation, reached through the node.
    Member(&'a Handle, PeerId),
}

/// Request to one witness.
struct CosignRequest<'a> {
    address: WitnessAddress<'a>,
    reader: &'a LogReader,
    keys: &'a KeyHistory,
    checkpoint: &'a SignedCheckpoint,
    key: &'a CosignerKey,
}

impl CosignRequest<'_> {
    async fn run_with_timeout(self, timeout_after: Duration) -> Result<SignatureLine, CosignError> {
        let answer = timeout(timeout_after, self.run()).await;
        answer.unwrap_or(Err(CosignError::Slow))
    }

    async fn run(self) -> Result<SignatureLine, CosignError> {
        let size = self.checkpoint.checkpoint().size();
        let mut old_size = 0;
        for _ in 0..ATTEMPTS_MAX {
            let node = |level, index| self.reader.node(level, index);
            let request = AddCheckpoint {
                old_size,
                proof: prove_consistency(old_size, size, node)?,
                checkpoint: self.checkpoint.clone().into(),
            };
            match self.send(request.to_string()).await? {
                WitnessResponse::Cosigned(lines) => return self.find_cosignature(lines),
                WitnessResponse::Conflict { size: seen } if seen > size => {
                    let shown = self.latest_cosigned().await.filter(|shown| {
                        // If the missing entries change the key, the signature cannot be verified here.
                        shown.checkpoint().size() > size
                    });
                    let shown = shown.map(Box::new);
                    return Err(CosignError::Behind { seen, size, shown });
                }
                // An earlier version of the specification returned this if the roots differ.
                WitnessResponse::Conflict { size: seen } if seen == size && old_size == size => {
                    return Err(self.forked(seen).await);
                }
                WitnessResponse::Conflict { size: seen } => old_size = seen,
                WitnessResponse::Refused { status: 422 } if old_size > 0 => {
                    return Err(self.forked(old_size).await);
                }
                WitnessResponse::Refused { status: FORBIDDEN } => {
                    return Err(self.forbidden().await);
                }
                WitnessResponse::Refused { status } => return Err(CosignError::Refused { status }),
            }
        }
        Err(CosignError::Overtaken)
    }

    /// Returns the latest checkpoint that the witness cosigned, if it returns one with a valid signature of the log.
    async fn latest_cosigned(&self) -> Option<SignedCheckpoint> {
        let WitnessAddress::Http(client, url) = self.address else {
            // Members exchange their checkpoints anyway.
            return None;
        };
        let origin = self.checkpoint.checkpoint().origin();
        let hash = HEXLOWER.encode(&Sha256::digest(origin.as_str()));
        let asked = client.get(format!("{}/{hash}/checkpoint", prefix(url)));
        let (status, note) = read(asked).await.ok()?;
        let shown = UnverifiedCheckpoint::parse(&note).ok()?;
        let (_, shown) = self.keys.verify(&shown).ok()?;
        (status == 200).then_some(shown)
    }

    /// Returns the error for another history, with a proof if the witness returns its checkpoint.
    async fn forked(&self, seen: u64) -> CosignError {
        let shown = self.latest_cosigned().await;
        let proof = shown.and_then(|shown| {
            let fork = self.prove_fork(&shown)?;
            Some(Box::new((shown, fork)))
        });
        CosignError::Forked { seen, proof }
    }

    /// Finds out why the witness refuses the log, from the checkpoint that it cosigned last.
    async fn forbidden(&self) -> CosignError {
        let Some(shown) = self.latest_cosigned().await else {
            return CosignError::Refused { status: FORBIDDEN };
        };
        let (seen, size) = (
            shown.checkpoint().size(),
            self.checkpoint.checkpoint().size(),
        );
        if seen > size {
            let shown = Some(Box::new(shown));
            return CosignError::Behind { seen, size, shown };
        }
        if let Some(fork) = self.prove_fork(&shown) {
            let proof = Some(Box::new((shown, fork)));
            return CosignError::Forked { seen, proof };
        }
        match self.signer(&shown) == self.signer(self.checkpoint) {
            true => CosignError::Frozen,
            false => CosignError::Refused { status: FORBIDDEN },
        }
    }

    /// Returns the key of the log that signed a checkpoint.
    fn signer(&self, signed: &SignedCheckpoint) -> Option<&VerifierKey> {
        let mut keys = self.keys.keys();
        keys.find(|key| signed.note().verify(key).is_ok())
    }

    /// Returns a proof that a checkpoint of the log contradicts the latest one, if it does.
    fn prove_fork(&self, shown: &SignedCheckpoint) -> Option<Fork> {
        let own = self.checkpoint;
        let (seen, size) = (shown.checkpoint().size(), own.checkpoint().size());
        let checkpoints = [shown, own].map(|signed| signed.clone().into());
        let evidence = if seen == size {
            Evidence::Roots(checkpoints)
        } else {
            let node = |level, index| self.reader.node(level, index);
            let hashes: Result<_, StoreError> = prove_prefix(seen, size, node);
            Evidence::Growth {
                checkpoints,
                hashes: hashes.ok()?,
            }
        };
        let signer = |signed| self.signer(signed).cloned().map(Signer::Log);
        let fork = Fork::new(evidence, [signer(shown)?, signer(own)?]).ok()?;
        (fork.blame(self.keys) == Blame::Log).then_some(fork)
    }

    /// Returns the cosignature of this witness. The answer can also contain others.
    fn find_cosignature(&self, lines: Vec<SignatureLine>) -> Result<SignatureLine, CosignError> {
        let key = self.key;
        for line in lines {
            match cosignature::add(&mut self.checkpoint.clone(), key, line.clone()) {
                Ok(_) => return Ok(line),
                Err(CosignatureError::Note(NoteError::Unsigned(_))) => {}
                Err(wrong) => return Err(CosignError::Cosignature(wrong)),
            }
        }
        let unsigned = NoteError::Unsigned(key.name().to_owned());
        Err(CosignError::Cosignature(unsigned.into()))
    }

    async fn send(&self, body: String) -> Result<WitnessResponse, CosignError> {
        let (status, answer) = match self.address {
            WitnessAddress::Http(client, url) => post(client, url, body).await,
            WitnessAddress::Member(node, peer) => {
                let asked = node.cosign(peer, body.into_bytes()).await;
                asked.map_err(|cause| CosignError::Reach(cause.into()))
            }
        }?;
        WitnessResponse::parse(status, &answer).map_err(CosignError::Answer)
    }
}

fn prefix(url: &Url) -> &str {
    url.as_str().trim_end_matches('/')
}

async fn post(client: &Client, url: &Url, body: String) -> Result<(u16, Vec<u8>), CosignError> {
    let asked = client.post(format!("{}/add-checkpoint", prefix(url)));
    read(asked.body(body)).await
}

/// Returns the status and the body of a response, truncated to the size limit.
async fn read(asked: RequestBuilder) -> Result<(u16, Vec<u8>), CosignError> {
    let failed = |cause: reqwest::Error| CosignError::Reach(cause.without_url().into());
    let mut answer = asked.send().await.map_err(failed)?;
    let status = answer.status().as_u16();
    let mut bytes = Vec::new();
    while let Some(chunk) = answer.chunk().await.map_err(failed)? {
        bytes.extend_from_slice(&chunk);
        if bytes.len() > ANSWER_SIZE_MAX {
            break;
        }
    }
    Ok((status, bytes))
}
