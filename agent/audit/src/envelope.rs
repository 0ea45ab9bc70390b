//! DSSE envelopes with one signature of a node key. The key id is the peer id, which contains the public key.

use data_encoding::BASE64;
use libp2p_identity::{Keypair, PeerId, PublicKey};
use protocol::note;
use serde::{Deserialize, Serialize};

/// Start of an Ed25519 key in the DER encoding of a `SubjectPublicKeyInfo`.
const ED25519_DER: [u8; 12] = [
    0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00,
];

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Envelope {
    payload: String,
    payload_type: String,
    signatures: [Signature; 1],
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Signature {
    keyid: String,
    sig: String,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum EnvelopeError {
    #[error("the envelope is malformed")]
    Malformed,
    #[error("the envelope contains another kind of statement")]
    OtherType,
    #[error("the signature is invalid")]
    Signature,
}

#[must_use]
pub fn sign(payload_type: &str, payload: &[u8], key: &Keypair) -> Vec<u8> {
    let signature = key.sign(&signed_bytes(payload_type, payload));
    let envelope = Envelope {
        payload: BASE64.encode(payload),
        payload_type: payload_type.to_owned(),
        signatures: [Signature {
            keyid: key.public().to_peer_id().to_string(),
            sig: BASE64.encode(&signature.expect("Ed25519 keys sign")),
        }],
    };
    let mut encoded = serde_json::to_vec_pretty(&envelope).expect("strings serialize");
    encoded.push(b'\n');
    encoded
}

/// Returns the signer and the payload. The caller decides whether it trusts the signer.
pub fn verify(payload_type: &str, envelope: &[u8]) -> Result<(PeerId, Vec<u8>), EnvelopeError> {
    let envelope: Envelope =
        serde_json::from_slice(envelope).map_err(|_| EnvelopeError::Malformed)?;
    if envelope.payload_type != payload_type {
        return Err(EnvelopeError::OtherType);
    }
    let decode = |text: &str| {
        BASE64
            .decode(text.as_bytes())
            .map_err(|_| EnvelopeError::Malformed)
    };
    let [Signature { keyid, sig }] = &envelope.signatures;
    let (payload, signature) = (decode(&envelope.payload)?, decode(sig)?);
    let signer: PeerId = keyid.parse().map_err(|_| EnvelopeError::Malformed)?;
    let key = key_of(&signer).and_then(|key| note::PublicKey::new(&key).ok());
    match key.is_some_and(|key| key.has_signed(&signed_bytes(payload_type, &payload), &signature)) {
        true => Ok((signer, payload)),
        false => Err(EnvelopeError::Signature),
    }
}

/// Returns the public key of a node as PEM, or `None` if it is not an Ed25519 key.
#[must_use]
pub fn public_key_pem(node: &PeerId) -> Option<String> {
    let der = BASE64.encode(&[&ED25519_DER[..], &key_of(node)?].concat());
    Some(format!(
        "-----BEGIN PUBLIC KEY-----\n{der}\n-----END PUBLIC KEY-----"
    ))
}

fn key_of(node: &PeerId) -> Option<[u8; 32]> {
    let key = PublicKey::try_decode_protobuf(node.as_ref().digest()).ok();
    let key = key.filter(|key| key.to_peer_id() == *node)?;
    Some(key.try_into_ed25519().ok()?.to_bytes())
}

/// Returns the pre-authentication encoding of DSSE.
fn signed_bytes(payload_type: &str, payload: &[u8]) -> Vec<u8> {
    let head = format!(
        "DSSEv1 {} {payload_type} {} ",
        payload_type.len(),
        payload.len()
    );
    [head.as_bytes(), payload].concat()
}
