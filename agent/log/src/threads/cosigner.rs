//! Thread that requests cosignatures whenever the log of an agent has grown: from the witnesses in the federation over
//! libp2p, and from those in the witness policy over HTTP.

use std::{
    error::Error,
    path::{Path, PathBuf},
    thread::{self, JoinHandle},
    time::Duration,
};

use libp2p::PeerId;
use network::node::Handle;
use protocol::log::cosignature::{self, CosignerKey};
use snapshot::federation::{Federation, Role};
use tokio::{
    runtime,
    sync::{oneshot, watch},
    time::timeout,
};

use crate::{
    Answers, LogError, OwnPolicy, Witness,
    follower::{FollowerCommand, FollowerSender},
    key_history, open_own,
    own::{copy_detection, evidence},
    state::verified_checkpoint,
    witness_client::{
        CosignError, WITNESS_TIMEOUT, WitnessAddress, add_cosignatures, client,
        request_cosignatures,
    },
};

/// Delay before witnesses are asked again that did not cosign.
const RETRY_DELAY: Duration = Duration::from_secs(15);

/// Requests cosignatures for the log. Dropping this stops the thread.
#[derive(Debug)]
pub struct Cosigner {
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Cosigner {
    /// Starts the thread. `grown` changes when the log grows. `follower` receives the checkpoints that witnesses return.
    /// Must be called within a runtime, which has to outlive the thread.
    pub fn start(
        home: PathBuf,
        node: Handle,
        follower: FollowerSender,
        grown: watch::Receiver<u64>,
    ) -> Result<Self, LogError> {
        let (stop, stopped) = oneshot::channel();
        let runtime = runtime::Handle::current();
        // Use a thread, not a task, because it reads and syncs files between the requests.
        let thread = thread::Builder::new()
            .name("cosigners".to_owned())
            .spawn(move || {
                runtime.block_on(async {
                    tokio::select! {
                        () = run(&home, &node, &follower, grown) => {}
                        _ = stopped => {}
                    }
                });
            })
            .map_err(|cause| LogError::Client(cause.into()))?;
        Ok(Self {
            stop: Some(stop),
            thread: Some(thread),
        })
    }
}

impl Drop for Cosigner {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread that requests cosignatures panicked");
        }
    }
}

/// Requests cosignatures until the sender of `grown` is dropped.
async fn run(
    home: &Path,
    node: &Handle,
    follower: &FollowerSender,
    mut grown: watch::Receiver<u64>,
) {
    loop {
        grown.mark_unchanged();
        let all = match request_missing(home, node, follower).await {
            Ok(all) => all,
            Err(error) => {
                tracing::error!(
                    error = &error as &dyn Error,
                    "cannot request cosignatures for the log"
                );
                false
            }
        };
        let more = match all {
            true => grown.changed().await,
            false => timeout(RETRY_DELAY, grown.changed())
                .await
                .unwrap_or(Ok(())),
        };
        if more.is_err() {
            return;
        }
    }
}

/// Asks all witnesses that have not cosigned the checkpoint yet. Returns true if all of them cosign it.
async fn request_missing(
    home: &Path,
    node: &Handle,
    follower: &FollowerSender,
) -> Result<bool, LogError> {
    let Some(reader) = open_own(home)? else {
        return Ok(true);
    };
    let head = verified_checkpoint(&reader, &key_history(&reader)?)?;
    let lacks = |key: &CosignerKey| cosignature::verify(head.note(), key).is_err();
    let federation = Federation::load(home)?;
    let members = federation.members().filter_map(|member| {
        let key = member.invite.witness.as_ref().filter(|key| lacks(key))?;
        let counts = member.roles.contains(&Role::Witness);
        counts.then_some((key, member.invite.peer))
    });
    let members: Vec<(&CosignerKey, PeerId)> = members.collect();
    let policy = OwnPolicy::read_home(home).map_err(LogError::Policy)?;
    let named = policy.iter().flat_map(OwnPolicy::reachable_witnesses);
    let named: Vec<Witness> = named
        .map(|(_, witness)| witness)
        .filter(|one| lacks(&one.key))
        .collect();
    if members.is_empty() && named.is_empty() {
        return Ok(true);
    }
    let client = client()?;
    let by_http = named
        .iter()
        .map(|one| (&one.key, WitnessAddress::Http(&client, &one.url)));
    let by_node = members
        .iter()
        .map(|(key, peer)| (*key, WitnessAddress::Member(node, *peer)));
    let requests: Vec<_> = by_node.chain(by_http).collect();
    let keys: Vec<CosignerKey> = requests.iter().map(|(key, _)| (*key).clone()).collect();
    let (checkpoint, mut answers) =
        request_cosignatures(&reader, requests, WITNESS_TIMEOUT).await?;
    let policy_answers = answers.split_off(members.len());
    record_answers(home, follower, &named, &policy_answers)?;
    answers.extend(policy_answers);
    let mut lines = Vec::new();
    for (key, answer) in keys.into_iter().zip(answers) {
        match answer {
            Ok(line) => lines.push((key, line)),
            Err(error) if error.is_log_mismatch() => {
                tracing::error!(
                    witness = key.name(),
                    error = &error as &dyn Error,
                    "a witness knows another version of the log"
                );
            }
            Err(error) => {
                tracing::debug!(
                    witness = key.name(),
                    error = &error as &dyn Error,
                    "a witness did not cosign"
                );
            }
        }
    }
    let missing = lines.len() < members.len() + named.len();
    if !lines.is_empty() {
        let lines: Vec<_> = lines
            .iter()
            .map(|(key, line)| (key, line.clone()))
            .collect();
        add_cosignatures(home, &checkpoint, &lines)?;
        // Sending fails only during shutdown.
        let _ = follower.send(FollowerCommand::LogGrew);
    }
    Ok(!missing)
}

/// Stores the answers of the witnesses in the policy, and passes newer checkpoints and claims to the follower. Members
/// exchange their checkpoints anyway.
fn record_answers(
    home: &Path,
    follower: &FollowerSender,
    witnesses: &[Witness],
    answers: &Answers,
) -> Result<(), LogError> {
    evidence::record_witness_answers(home, witnesses, answers)?;
    if answers.iter().any(Result::is_ok) {
        copy_detection::confirm(home);
    }
    let shown = answers.iter().find_map(|answer| match answer {
        Err(CosignError::Behind { shown, .. }) => shown.clone(),
        Err(CosignError::Forked { proof, .. }) => {
            let (shown, _) = proof.as_deref()?;
            Some(Box::new(shown.clone()))
        }
        _ => None,
    });
    // Sending fails only during shutdown.
    if let Some(shown) = shown {
        let _ = follower.send(FollowerCommand::NewerCheckpoint(shown));
    }
    let size = open_own(home)?.map_or(0, |own| own.head().size);
    match evidence::check_may_sign(home, size) {
        Err(
            error @ (LogError::ClaimedNewer { .. }
            | LogError::ClaimedFork { .. }
            | LogError::Forked { .. }),
        ) => {
            let _ = follower.send(FollowerCommand::WitnessClaim(error));
            Ok(())
        }
        // The follower already has the newer checkpoint.
        Ok(()) | Err(LogError::Behind { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use std::{
        fs::{self, File},
        sync::Arc,
    };

    use crossbeam_channel::bounded;
    use network::{
        node::{self, Budgets, Listen, NodeOptions},
        shared_blocks::SharedBlocks,
    };
    use protocol::log::entry::Action;
    use rustix::fs::{CWD, FileType, Mode, mknodat};
    use snapshot::home::{Home, InitOptions};
    use store::Store;
    use tokio::runtime::Builder;

    use super::*;
    use crate::{Event, OwnLog, follower, now_ms, paths::policy_file};

    const SESSION: [u8; 16] = *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";
    /// Time in which a free thread certainly runs a task.
    const TEST_TIMEOUT: Duration = Duration::from_secs(20);

    #[test]
    fn reading_a_file_does_not_block_the_network_thread() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("home");
        let home = Home::init(&path, &InitOptions::default()).expect("a home");
        let event = Event::success(Action::EXPORT);
        let recorded = OwnLog::new(&home, SESSION).record(now_ms(), &[event]);
        recorded.expect("records");
        // Whoever reads this waits until it is written.
        let policy = policy_file(&path);
        let mode = Mode::RUSR | Mode::WUSR;
        mknodat(CWD, &policy, FileType::Fifo, mode, 0).expect("a FIFO");

        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        let options = NodeOptions {
            listen: Listen::Nowhere,
            ..NodeOptions::default()
        };
        let budgets = Budgets::new(&options.rates);
        let store = Arc::new(Store::open(&path, "test").expect("opens"));
        let shared_blocks = Arc::new(SharedBlocks::new(store));
        let key = home.node_key();
        let node = node::start(key, &options, &budgets, shared_blocks, None, false);
        let (node, _, _) = runtime.block_on(node).expect("starts");
        let (_grows, grown) = watch::channel(0);
        let cosigners = {
            let _entered = runtime.enter();
            let (follower, _commands) = follower::commands();
            Cosigner::start(path, node, follower, grown).expect("starts")
        };

        let writer = File::options().write(true).open(&policy).expect("opens");
        let (run, ran) = bounded(1);
        runtime.spawn(async move { run.send(()) });
        let ran = ran.recv_timeout(TEST_TIMEOUT);
        fs::remove_file(&policy).expect("removes");
        drop((writer, cosigners));
        assert!(ran.is_ok(), "the only thread of the network reads a file");
    }
}
