//! The vectors of `docs/round-format.md`, and the size of a proof. `agent/web/tests/rounds.test.js` reads the same files.

mod example;
mod make;
mod signer;

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use delivery::format::round::{Changes, Fact, Label, LeafProof, Leaves, Map, Round, Summary};
use protocol::{
    block::{raw_cid, sha256},
    log::{
        bundle::{TrustedKeys, VerifiedBundle},
        cosignature,
        entry::{Action, EntryFields, UnverifiedEntry},
        proof::UnverifiedProof,
        tree::{Edge, leaf_hash},
    },
};
use snapshot::keys::log::WitnessKey;
use souverain_tests::log::checkpoint;

use self::example::{Example, other};

/// `BLESS=1` writes the files.
#[test]
fn program_makes_the_vectors_and_gives_each_its_verdict() {
    for (name, bytes) in make::files() {
        if env::var_os("BLESS").is_some() {
            fs::write(path(name), &bytes).expect("writes");
        }
        assert!(
            fs::read(path(name)).is_ok_and(|stored| stored == bytes),
            "{name} has changed"
        );
    }
    let [tenant, rounds] = ["tenant.car", "rounds.car"].map(|name| {
        tlog::verify_bundle(&path(name), TrustedKeys::default())
            .expect("verifies")
            .0
    });
    assert_verdicts("proofs.txt", |values| {
        check_proof(&values[0], &tenant, &rounds)
    });
    let mut leaves = Leaves::default();
    assert_verdicts("changes.txt", |values| {
        leaves = check_changes(&values[0], &values[1], &leaves)?;
        Ok(())
    });
}

/// The log has 30 years of a round each minute, and five witnesses.
#[test]
fn proof_among_ten_thousand_tenants_has_at_most_4_kib() {
    const HEIGHT: usize = 24;
    let seq = (1 << HEIGHT) - 1;
    let mut example = Example::new();
    let round =
        example.apply(&example.changes((0..10_000).map(|number| other(number, 5)).collect()));
    let log = &mut example.rounds;
    let entry = log.sign(EntryFields {
        seq,
        ..log.fields(Action::ROUND, round.subjects())
    });
    let mut signed = checkpoint(&log.key(), log.vkey().name(), seq + 1, [1; 32]);
    for number in 1..=5_u8 {
        let witness = WitnessKey::new(
            &format!("souverain-witness/{number:016}"),
            &[number; 32].into(),
        )
        .expect("a key");
        let line = witness.cosign(signed.checkpoint(), 1).expect("cosigns");
        cosignature::add(&mut signed, witness.key(), line).expect("adds");
    }
    let included = UnverifiedProof::new(
        seq,
        vec![[1; 32]; HEIGHT],
        signed,
        Some(entry.bytes().to_vec()),
    )
    .expect("a proof");

    let map = Map::new(&example.leaves);
    let leaves = example.leaves.by_label.iter();
    let (label, leaf) = leaves
        .max_by_key(|(label, _)| map.path(label).siblings.len())
        .expect("a leaf");
    let proof = LeafProof::new(&included, leaf, &map.path(label));
    proof.open(label).expect("opens");
    let size = proof.encode().len();
    assert!(size <= 4096, "{size} bytes");
}

fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("vectors/rounds")
        .join(name)
}

/// `check` gets the values of a line, and returns the step that fails.
fn assert_verdicts(file: &str, mut check: impl FnMut(&[Vec<u8>]) -> Result<(), &'static str>) {
    for line in fs::read_to_string(path(file)).expect("reads").lines() {
        let words = Vec::from_iter(line.split(' '));
        let values = words[2..]
            .iter()
            .map(|word| HEXLOWER.decode(word.as_bytes()).expect("hexadecimal"));
        assert_eq!(
            check(&Vec::from_iter(values)).err().unwrap_or("valid"),
            words[1],
            "{file}: {}",
            words[0]
        );
    }
}

fn check_proof(
    bytes: &[u8],
    tenant: &VerifiedBundle,
    rounds: &VerifiedBundle,
) -> Result<(), &'static str> {
    let label = Label::new(rounds.vkey.name(), tenant.vkey.name(), tenant.keys.tenant());
    let proof = LeafProof::parse(bytes).map_err(|_| "form")?;
    let leaf = proof.open(&label).map_err(|error| {
        if error.0.contains("malformed") {
            "form"
        } else {
            "path"
        }
    })?;
    let included = UnverifiedProof::parse(proof.round.as_bytes()).expect("parses");
    let hash = leaf_hash(leaf.entry.bytes());
    if rounds
        .keys
        .keys()
        .all(|key| included.clone().verify(&hash, key).is_err())
    {
        return Err("signature");
    }
    let mut tree = Edge::new();
    let mut summary = Summary::default();
    for (entry, _) in tenant.entries.get(..leaf.size as usize).ok_or("leaf")? {
        tree.push(leaf_hash(entry.bytes())).expect("has room");
        if let Some(fact) = Fact::of(&entry.cid(), entry.fields()) {
            summary.add(&fact);
        }
    }
    leaf.states(tree.root(), summary)
        .then_some(())
        .ok_or("leaf")
}

fn check_changes(entry: &[u8], file: &[u8], base: &Leaves) -> Result<Leaves, &'static str> {
    let entry = UnverifiedEntry::parse(entry).expect("an entry");
    let round = Round::of(entry.fields_unverified()).expect("a round");
    if raw_cid(&sha256(file)) != round.changes {
        return Err("digest");
    }
    let changes = Changes::parse(file).expect("parses");
    base.clone()
        .apply(round.seq, &changes)
        .map_err(|_| "change")?;
    let mut leaves = base.clone();
    leaves.verify_next(&round, &changes).map_err(|_| "root")?;
    Ok(leaves)
}
