//! Copies of a log of rounds: what they take from strangers, and when they prove a fork.

use std::fs;

use delivery::{
    format::round::{Call, Part, WITNESSES_MAX},
    rounds::{Replica, RoundLog},
};
use protocol::log::{checkpoint::UnverifiedCheckpoint, cosignature, entry::Action};
use snapshot::keys::log::WitnessKey;
use souverain_tests::{
    federation::copy,
    program::{Sandbox, tree},
};
use store::log::LogWriter;
use tlog::{Event, OwnLog, OwnPolicy, now_ms, state::is_control};

use super::service::run;

/// A UUID of version 7.
const SESSION: [u8; 16] = [0, 0, 0, 0, 0, 0, 0x70, 0, 0x80, 0, 0, 0, 0, 0, 0, 0];

/// History of a log of rounds, with its keys.
pub(super) struct Branch {
    sandbox: Sandbox,
    pub(super) log: RoundLog,
}

impl Branch {
    fn new() -> Self {
        let sandbox = Sandbox::empty();
        let log = RoundLog::open_or_create(&sandbox.home(), SESSION).expect("creates");
        Self { sandbox, log }
    }

    /// Copies the log of a server, and hides that from the guard, as a dishonest operator would.
    pub(super) fn of(server: &Sandbox) -> Self {
        let sandbox = Sandbox::empty();
        let path = RoundLog::path_in(&sandbox.home());
        fs::create_dir_all(path.parent().expect("it is nested")).expect("creates");
        copy(&RoundLog::path_in(&server.home()), &path);
        fs::remove_file(path.join("log/own/created")).expect("removes");
        let log = RoundLog::open(&sandbox.home())
            .expect("reads")
            .expect("exists");
        Self { sandbox, log }
    }

    pub(super) fn grow(&self, count: usize) {
        let events = Vec::from_iter((0..count).map(|_| Event::success(Action::ROUND)));
        let home = self.log.home().expect("opens");
        OwnLog::new(&home, SESSION)
            .record(now_ms(), &events)
            .expect("signs");
    }

    /// Returns the copy of a home after an exchange with this history.
    pub(super) fn shown_to(&self, node: &Sandbox) -> Replica {
        let replica = Replica::in_home(&node.home(), self.log.origin()).expect("an origin");
        replica
            .exchange(|part| self.log.answer(&part))
            .expect("exchanges");
        replica
    }

    fn key(&self, change: &str) {
        run(
            &self.sandbox,
            &format!("--home home/delivery/rounds log key {change}"),
        )
        .succeeded();
    }

    fn whole(&self) -> Part {
        self.log
            .replica()
            .answer_after(&Part::default(), 0)
            .expect("reads")
    }

    fn checkpoint(&self) -> Part {
        Part {
            checkpoint: self.whole().checkpoint,
            ..Part::default()
        }
    }

    fn cosigned(&self, witness: &WitnessKey, time_s: u64) -> Part {
        let note = UnverifiedCheckpoint::parse(&self.whole().checkpoint).expect("parses");
        let mut signed = note.verify(self.log.key()).expect("verifies");
        let line = witness.cosign(signed.checkpoint(), time_s).expect("signs");
        cosignature::add(&mut signed, witness.key(), line).expect("adds");
        Part::of_checkpoint(signed.to_string())
    }

    fn choose(&self, witnesses: &[WitnessKey]) -> bool {
        let lines = Vec::from_iter(
            witnesses
                .iter()
                .enumerate()
                .map(|(index, one)| format!("witness w{index} {}\n", one.key())),
        );
        self.sandbox.write(
            "policy",
            format!("# private\n{}quorum w0\n", lines.concat()),
        );
        self.log
            .set_policy(&OwnPolicy::read(&self.sandbox.path("policy")).expect("reads"))
            .is_ok()
    }
}

fn is_forked(replica: &Replica) -> bool {
    replica.fork().expect("reads").is_some()
}

#[test]
fn both_sides_prove_a_fork_whichever_branch_rotates_its_key() {
    for rotates in [[true, false], [true, true]] {
        let first = Branch::new();
        first.grow(3);
        let branches = [Branch::of(&first.sandbox), first];
        for (index, branch) in branches.iter().enumerate() {
            if rotates[index] {
                branch.key("rotate");
            }
            branch.grow(5 + 4 * index);
        }
        for order in [[0, 1], [1, 0]] {
            let nodes = [Sandbox::empty(), Sandbox::empty()];
            let [caller, other] = order.map(|index| branches[index].shown_to(&nodes[index]));
            caller
                .exchange(|part| other.answer(&part))
                .expect("exchanges");
            assert!(
                is_forked(&caller) && is_forked(&other),
                "{rotates:?} {order:?}"
            );
        }
    }
}

#[test]
fn checkpoint_alone_proves_a_fork_once_the_copy_is_as_long() {
    for count in 1..=3 {
        let ours = Branch::new();
        let theirs = Branch::of(&ours.sandbox);
        ours.grow(2);
        let node = Sandbox::empty();
        let replica = ours.shown_to(&node);
        theirs.grow(count);
        replica.take(&theirs.checkpoint()).expect("takes");
        assert_eq!(is_forked(&replica), count <= 2);
        ours.grow(2);
        assert!(is_forked(&ours.shown_to(&node)) && is_forked(&ours.log.replica()));
    }
}

#[test]
fn thief_of_a_recovered_key_accuses_nobody() {
    let owner = Branch::new();
    let thief = Branch::of(&owner.sandbox);
    owner.grow(2);
    owner.key("recover --from 3");
    thief.grow(9);
    owner.log.answer(&thief.whole()).expect("answers");
    assert!(!owner.log.is_paused().expect("reads"));
    let node = Sandbox::empty();
    let replica = owner.shown_to(&node);
    assert!(!is_forked(&replica) && replica.is_disputed().expect("reads"));
}

#[test]
fn recovery_ends_no_accusation_if_the_other_branch_is_witnessed_or_recovered_too() {
    for (is_witnessed, count) in [(true, 1), (true, 9), (false, 4)] {
        let ours = Branch::new();
        let witnesses = [WitnessKey::new("witness", &[1; 32].into()).expect("a name")];
        assert!(ours.choose(&witnesses));
        let theirs = Branch::of(&ours.sandbox);
        let nodes = [(); 3].map(|()| Sandbox::empty());
        for node in &nodes {
            ours.shown_to(node);
        }
        ours.grow(2);
        ours.key("recover --from 3");
        theirs.grow(count);
        if is_witnessed {
            theirs
                .log
                .take_back(&theirs.cosigned(&witnesses[0], 1))
                .expect("takes");
        } else {
            theirs.key("recover --from 5");
        }
        let [caller, third] = [0, 1].map(|index| ours.shown_to(&nodes[index]));
        for other in [theirs.shown_to(&nodes[2]), third] {
            caller
                .exchange(|part| other.answer(&part))
                .expect("exchanges");
            assert!(is_forked(&caller) && is_forked(&other), "{count}");
        }
    }
}

#[test]
fn proof_from_before_a_recovery_stands() {
    let ours = Branch::new();
    let theirs = Branch::of(&ours.sandbox);
    ours.grow(2);
    theirs.grow(1);
    let node = Sandbox::empty();
    ours.shown_to(&node);
    theirs.shown_to(&node);
    ours.key("recover --from 3");
    assert!(is_forked(&ours.shown_to(&node)));
}

#[test]
fn unsigned_parts_change_nothing_at_a_server_whose_run_was_killed() {
    let server = Branch::new();
    server.grow(2);
    let file = "home/delivery/rounds/log/own/checkpoint";
    let published = server.sandbox.read(file);
    server.grow(1);
    server.sandbox.write(file, &published);
    let other = Branch::new();
    other.grow(5);
    // Any writer drops the hashes of the staged entry, and computes them again when it publishes it.
    LogWriter::open(server.log.replica().directory(), is_control).expect("opens");
    let before = tree(server.log.path());
    for size in [0, 3, 4, 6, 1_u64 << 40] {
        for first in [0, 3, 4, u64::MAX] {
            for entries in [
                Vec::new(),
                vec![vec![0].into()],
                server.whole().entries,
                other.whole().entries,
            ] {
                let claim = published.replace("\n3\n", &format!("\n{size}\n"));
                let part = Part {
                    first,
                    entries,
                    wanted: first,
                    fork: Some(claim.clone()),
                    witnesses: Some(claim.clone()),
                    origin: server.log.origin().to_owned(),
                    ..Part::of_checkpoint(claim)
                };
                assert_eq!(server.log.answer(&part).expect("answers").wanted, 3);
            }
        }
    }
    assert_eq!(tree(server.log.path()), before);
}

#[test]
fn copy_keeps_one_cosignature_of_each_listed_witness_and_its_requests_fit() {
    let server = Branch::new();
    let all = Vec::from_iter((0..=WITNESSES_MAX as u8).map(|seed| {
        WitnessKey::new(&format!("{seed:0>250}"), &[seed; 32].into()).expect("a name")
    }));
    assert!(!server.choose(&all) && server.choose(&all[WITNESSES_MAX..]));
    let outdated = server.whole();
    assert!(server.choose(&all[..WITNESSES_MAX]));
    server.grow(100);
    let nodes = [Sandbox::empty(), Sandbox::empty()];
    let replica = server.shown_to(&nodes[0]);
    let stranger = Branch::new();
    assert!(stranger.choose(&all[WITNESSES_MAX..]));
    for part in [outdated, stranger.whole()] {
        replica.take(&part).expect("takes");
    }
    assert_eq!(replica.witnessed().expect("reads"), Some(0));
    for (witness, time_s) in all.iter().chain(&all[..2]).zip(1..) {
        replica
            .take(&server.cosigned(witness, time_s))
            .expect("takes");
    }
    assert_eq!(
        tlog::witness_journal::read(replica.directory())
            .expect("reads")
            .count(),
        WITNESSES_MAX
    );

    let next = Replica::in_home(&nodes[1].home(), replica.origin()).expect("an origin");
    replica
        .exchange(|rounds| {
            assert!(
                !rounds
                    .witnesses
                    .as_ref()
                    .expect("a list")
                    .contains("private")
            );
            let rounds = Part {
                fork: Some("f".repeat(12 << 10)),
                ..rounds
            };
            next.answer(
                &Call::parse(&Call { rounds, seen: None }.encode())
                    .expect("fits")
                    .rounds,
            )
        })
        .expect("exchanges");
    assert_eq!(next.witnessed().expect("reads"), Some(101));
}

#[test]
fn slow_peer_keeps_no_other_from_filling_the_copy() {
    let server = Branch::new();
    server.grow(4);
    let early = server.whole();
    server.grow(4);
    let node = Sandbox::empty();
    let replica = Replica::in_home(&node.home(), server.log.origin()).expect("an origin");
    replica
        .exchange(|request| {
            if request.wanted == 3 {
                replica.take(&early)?;
                assert_eq!(replica.size()?, 5);
            }
            let mut answer = server.log.answer(&request)?;
            answer.entries.truncate(2);
            Ok(answer)
        })
        .expect("exchanges");
    assert_eq!(replica.size().expect("reads"), 9);
}
