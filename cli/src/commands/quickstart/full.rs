//! Long demo: three nodes, a migration, and proofs from their audit logs.

use std::{
    thread,
    time::{Duration, Instant},
};

use operations::{Error, log::parse_origin};

use super::{compare::compare_restored, stage::Stage};

/// Maximum time for log entries to reach the other nodes. Usually they take far less than a second.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(60);
const REPLICATION_POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(super) fn run(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cid = export(stage)?;
    let title = "Start the agent of the first node; it listens only on this machine";
    let here = stage.start_agent("here", &["--http", "0"])?;
    stage.print_step(title, &here.output)?;
    step(stage, "Create a second node", &["--home", "there", "init"])?;
    let there = stage.start_agent("there", &[])?;
    stage.print_step("Start its agent", &there.output)?;
    step(stage, "Create a third node", &["--home", "beside", "init"])?;
    let beside = stage.start_agent("beside", &[])?;
    stage.print_step("Start its agent", &beside.output)?;
    for (home, other) in [
        ("here", "there"),
        ("here", "beside"),
        ("there", "here"),
        ("beside", "here"),
    ] {
        add_peer(stage, home, other)?;
    }
    migrate(stage, &cid, here.address().unwrap_or_default())?;
    audit(stage, &cid, here.http().unwrap_or_default())?;
    drop((here, there, beside));

    let started = Instant::now();
    let report = compare_restored(stage, "restored")?;
    let shown = "compare data/ with restored/: content hashes, modes, times, links";
    stage.record(shown, started);
    stage.print_step("Compare the restored data with the original", &report)?;
    step(
        stage,
        "Write the encrypted snapshot to a folder, with its recovery script",
        &["--home", "there", "get", &cid, "folder"],
    )?;
    if let Some(output) = stage.recover()? {
        stage.print_step(
            "Recover the data without this program, with sh, age and zstd",
            &output,
        )?;
    }
    stage.print_text(
        "\nDone. For your own data, keep identity.txt offline: to restore a snapshot, you \
         need this file and the CID or a CAR file.",
    )
}

/// Runs this program as one step, and returns its standard output.
fn step(stage: &mut Stage<'_>, title: &str, args: &[&str]) -> Result<String, Error> {
    let output = stage.souverain(args)?;
    stage.print_step(title, &output)?;
    Ok(output)
}

/// Exports, verifies and shares the sample data. Returns the CID of the snapshot.
fn export(stage: &mut Stage<'_>) -> Result<String, Error> {
    step(
        stage,
        "Create the first node: its keys and an empty store",
        &["--home", "here", "init"],
    )?;
    let sources = ["data/files", "sqlite:data/shop.sqlite"];
    let cid = step(
        stage,
        "Encrypt the files and the database into one snapshot, and print its CID",
        &[&["--home", "here", "export"][..], &sources].concat(),
    )?;
    let cid = cid.trim();
    step(
        stage,
        "Verify the encrypted snapshot, which needs no key",
        &["--home", "here", "verify", cid, "--keyless"],
    )?;
    step(
        stage,
        "Verify also the data in it, with the key of the home",
        &["--home", "here", "verify", cid],
    )?;
    step(
        stage,
        "Let all nodes fetch the snapshot",
        &["--home", "here", "share", cid, "--with", "public"],
    )?;
    Ok(cid.to_owned())
}

/// Makes one node follow the log of another.
fn add_peer(stage: &mut Stage<'_>, home: &str, other: &str) -> Result<(), Error> {
    let output = stage.add_peer(home, other, &[])?;
    let title = match (home, other) {
        ("here", "there") => "Add the second node to the federation of the first",
        ("here", _) => "Add the third node to the federation of the first",
        ("there", _) => "Add the first node on the second: now they follow each other's logs",
        _ => "Add the first node on the third, too",
    };
    stage.print_step(title, &output)
}

/// Copies the snapshot to the second node and restores it there, with a signed statement.
fn migrate(stage: &mut Stage<'_>, cid: &str, address: &str) -> Result<(), Error> {
    let peer = ["--home", "there", "migrate", cid, "--peer", address];
    let into = ["--identity", "here/identity.txt", "--into", "restored"];
    let statement = ["--statement", "statement.txt"];
    step(
        stage,
        "Migrate the data to the second node: fetch, restore and compare it, and sign a statement",
        &[&peer[..], &into, &statement].concat(),
    )?;
    step(
        stage,
        "Verify the signed statement, which needs no key",
        &["--home", "there", "verify", "statement.txt"],
    )?;
    step(
        stage,
        "Verify the copy of the snapshot on the second node",
        &["--home", "there", "verify", cid, "--keyless"],
    )?;
    Ok(())
}

/// Proves the export to others, with the audit log of the first node.
fn audit(stage: &mut Stage<'_>, cid: &str, http: &str) -> Result<(), Error> {
    let vkey = step(
        stage,
        "Print the public key of the first node's audit log, which has a signed entry for \
         each operation",
        &["--home", "here", "log", "vkey"],
    )?;
    let vkey = ["--vkey", vkey.trim()];
    let url = format!("{http}/log");
    step(
        stage,
        "Verify every entry of this log from the second node, over HTTP",
        &[&["--home", "there", "log", "verify", &url][..], &vkey].concat(),
    )?;
    let prove = ["log", "prove", cid, "--action", "export"];
    step(
        stage,
        "Write a proof that the log contains the export",
        &[&["--home", "here"][..], &prove, &["-o", "proof.txt"]].concat(),
    )?;
    let verify = ["--home", "nowhere", "log", "verify"];
    step(
        stage,
        "Verify the proof offline, as anyone can with the public key",
        &[&verify[..], &["proof.txt"], &vkey].concat(),
    )?;
    let origin = vkey[1].split_once('+').map_or("", |(origin, _)| origin);
    wait_for_replication(stage, origin)?;
    for (home, title) in [
        (
            "there",
            "Write the same proof on the second node, from its copy of the log",
        ),
        ("beside", "Write the same proof on the third node"),
    ] {
        let proof = format!("proof-{home}.txt");
        let more = ["--origin", origin, "-o", &proof];
        let args = [&["--home", home][..], &prove, &more].concat();
        step(stage, title, &args)?;
        let args = [&verify[..], &[&proof], &vkey].concat();
        step(stage, "Verify this proof with the same public key", &args)?;
    }
    bundle(stage, &verify, &vkey)
}

/// Exports the log of the first node as a file, and shows that a changed file is refused.
fn bundle(stage: &mut Stage<'_>, verify: &[&str], vkey: &[&str]) -> Result<(), Error> {
    step(
        stage,
        "Write the log to a file, for an auditor",
        &["--home", "here", "log", "bundle", "audit.car"],
    )?;
    step(
        stage,
        "Verify this file as the auditor, with only the public key",
        &[verify, &["audit.car"], vkey].concat(),
    )?;
    let mut forged = std::fs::read(stage.path("audit.car"))?;
    let middle = forged.len() / 2;
    forged[middle] ^= 1;
    std::fs::write(stage.path("forged.car"), forged)?;
    let message = stage.run_rejected(&[verify, &["forged.car"], vkey].concat())?;
    stage.print_step(
        "Change one bit of the file, and save it as forged.car: the verification fails",
        &message,
    )
}

/// Waits until both other nodes have the whole log of the first.
fn wait_for_replication(stage: &Stage<'_>, origin: &str) -> Result<(), Error> {
    let genesis = parse_origin(origin)?;
    let all = tlog::open_own(&stage.path("here"))?.map_or(0, |log| log.head().size);
    let deadline = Instant::now() + REPLICATION_TIMEOUT;
    for home in ["there", "beside"] {
        while tlog::open_followed(&stage.path(home), &genesis)?.map_or(0, |log| log.head().size)
            < all
        {
            stage.context().stop_if_interrupted()?;
            if Instant::now() > deadline {
                return Err(Error::failed(format!(
                    "the log of the first node did not reach the home `{home}` in time"
                )));
            }
            thread::sleep(REPLICATION_POLL_INTERVAL);
        }
    }
    Ok(())
}
