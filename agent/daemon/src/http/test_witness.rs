//! Tests of `network::cosign_queue`, and a witness for other tests.

use network::cosign_queue::{CosignQueue, CosignRequest, answer_request};
use tokio::sync::mpsc;

use protocol::log::{
    checkpoint::{Checkpoint, Origin},
    replica::{AddCheckpoint, Refusal},
    witness::WitnessResponse,
};
use snapshot::keys::log::{LogKey, WitnessKey};
use zeroize::Zeroizing;

/// Returns a request with a signed checkpoint.
pub(super) fn request(old_size: u64) -> AddCheckpoint {
    let key = LogKey::new(&Zeroizing::new([1; 32]));
    let name = "example.com/log";
    let vkey = protocol::note::VerifierKey::new(name, key.public().as_bytes());
    let origin = Origin::new(name).expect("a name");
    let checkpoint = Checkpoint::new(origin, 7, [9; 32]).expect("a checkpoint");
    let signed = checkpoint.sign(&vkey.expect("a key"), |text| key.sign(text));
    AddCheckpoint {
        old_size,
        proof: Vec::new(),
        checkpoint: signed.expect("signed").into(),
    }
}

/// Returns the key of the witness in [`deciding`].
pub(super) fn key() -> WitnessKey {
    WitnessKey::new("witness.example", &Zeroizing::new([2; 32])).expect("a key")
}

/// Starts a witness that cosigns requests with an old size of 0, and refuses all others.
pub(super) fn deciding() -> CosignQueue {
    let (calls, mut called) = mpsc::channel::<CosignRequest>(1);
    tokio::spawn(async move {
        let key = key();
        while let Some((request, answer)) = called.recv().await {
            let checkpoint = request.checkpoint.checkpoint_unverified();
            let decided = match request.old_size {
                0 => Ok(key.cosign(checkpoint, 5).expect("cosigned")),
                _ => Err(Refusal::Conflict { size: 3 }),
            };
            let _ = answer.send(decided);
        }
    });
    CosignQueue { calls }
}

#[tokio::test]
async fn response_matches_the_decision() {
    let cosign_queue = deciding();
    let body = request(0).to_string();
    let said = answer_request(&cosign_queue, body.as_bytes()).await;
    let Ok(WitnessResponse::Cosigned(lines)) = WitnessResponse::parse(said.status, &said.body)
    else {
        panic!("{said:?}");
    };
    assert_eq!(lines[0].name(), "witness.example");
    let body = request(4).to_string();
    let said = answer_request(&cosign_queue, body.as_bytes()).await;
    assert_eq!((said.status, &said.body[..]), (409, &b"3\n"[..]));
    let said = answer_request(&cosign_queue, b"old 0\n").await;
    assert_eq!(said.status, 400);
}

#[tokio::test]
async fn rejects_requests_if_the_queue_is_full_or_closed() {
    let (calls, called) = mpsc::channel(1);
    let cosign_queue = CosignQueue { calls };
    let waiting = cosign_queue.add_checkpoint(request(0));
    let mut waiting = Box::pin(waiting);
    // The first poll sends the request.
    let first = tokio::select! {
        biased;
        first = &mut waiting => Some(first),
        second = cosign_queue.add_checkpoint(request(0)) => {
            assert_eq!(second, Err(Refusal::Busy));
            None
        }
    };
    assert_eq!(first, None);
    drop(called);
    assert_eq!(waiting.await, Err(Refusal::Busy));
    let body = request(0).to_string();
    assert_eq!(
        answer_request(&cosign_queue, body.as_bytes()).await.status,
        503
    );
}
