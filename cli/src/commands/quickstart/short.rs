//! Short demo: delivers to tenants. Then it encrypts, verifies, copies, restores, proves, recovers and audits one snapshot, and loses a home.

use operations::{Error, text::Size};
use serde_json::Value;

use super::{
    burn,
    compare::compare_restored,
    deliveries,
    stage::{Stage, shown},
};

/// Files that `recover.sh` writes for the sample data.
const RECOVERED: [&str; 2] = ["recovered/0-files.tar", "recovered/1-shop.sql"];

const NEXT_STEPS: &str = "
Next, docs/start.md makes a first delivery, and docs/deliveries.md sets them up for your tenants.
Or make a snapshot of your own data:
   $ souverain init                         # creates your keys
   $ souverain export DIR sqlite:FILE       # encrypts it, and prints the CID of the snapshot
   $ souverain import CID --into NEW_DIR    # restores it (`souverain verify CID` only checks it)

`souverain quickstart --all` shows more: three nodes, signed statements and audit logs.";

const NAMES: &str =
    "\nDeliveries are snapshots, which you can also make of data/: a SQLite shop and a folder of files.
SNAPSHOT stands for the CID that `export` prints, ADDRESS for the address of an agent,
and LOG_KEY for the public key of the log.";

pub(super) fn run(stage: &mut Stage<'_>) -> Result<(), Error> {
    deliveries::run(stage)?;
    stage.print_text(NAMES)?;
    let created = json(stage, &["--home", "here", "init"])?;
    let log_key = text(&created, "log");
    stage.abbreviate(&log_key, "LOG_KEY");
    let snapshot = encrypt(stage)?;
    stage.abbreviate(&snapshot, "SNAPSHOT");
    verify(stage, &snapshot)?;
    copy(stage, &snapshot)?;
    restore(stage, &snapshot)?;
    prove(stage, &snapshot, &log_key)?;
    recover(stage, &snapshot)?;
    audit(stage)?;
    burn::run(stage)?;
    stage.print_text(NEXT_STEPS)
}

/// Returns the CID of the snapshot.
fn encrypt(stage: &mut Stage<'_>) -> Result<String, Error> {
    let sources = ["data/files", "sqlite:data/shop.sqlite"];
    let exported = json(
        stage,
        &[&["--home", "here", "export"][..], &sources].concat(),
    )?;
    let result = format!(
        "encrypted {}, including {} database rows, into one snapshot",
        Size(sum(&exported, "bytes")),
        sum(&exported, "rows")
    );
    stage.print_summary("Encrypt the data with your own keys", &result)?;
    Ok(text(&exported, "cid"))
}

fn verify(stage: &mut Stage<'_>, snapshot: &str) -> Result<(), Error> {
    let args = ["--home", "here", "verify", snapshot, "--keyless"];
    let verified = json(stage, &args)?;
    let result = format!("the snapshot is undamaged: {}", blocks(&verified));
    stage.print_summary("Verify the snapshot; this needs no key", &result)
}

fn copy(stage: &mut Stage<'_>, snapshot: &str) -> Result<(), Error> {
    let share = ["--home", "here", "share", snapshot, "--with", "public"];
    stage.souverain(&share)?;
    let here = stage.start_agent("here", &[])?;
    let address = here.address().unwrap_or_default();
    stage.abbreviate(address, "ADDRESS");
    stage.souverain(&["--home", "there", "init"])?;
    let args = ["--home", "there", "pull", snapshot, "--peer", address];
    let pulled = json(stage, &args)?;
    let result = format!(
        "node there fetched {}, from node here; it has no key to read them",
        blocks(&pulled)
    );
    stage.print_summary("Copy the snapshot to another node", &result)
}

fn restore(stage: &mut Stage<'_>, snapshot: &str) -> Result<(), Error> {
    let from = ["--home", "there", "import", snapshot];
    let into = ["--identity", "here/identity.txt", "--into", "restored"];
    let restored = json(stage, &[&from[..], &into].concat())?;
    compare_restored(stage, "restored")?;
    let result = format!(
        "restored {} files and directories and {} database rows, all equal to the original",
        sum(&restored, "entries"),
        sum(&restored, "rows")
    );
    stage.print_summary("Restore the data from the copy, with your key", &result)
}

fn prove(stage: &mut Stage<'_>, snapshot: &str, log_key: &str) -> Result<(), Error> {
    let prove = ["--home", "here", "log", "prove", snapshot];
    stage.souverain(&[&prove[..], &["--action", "export", "-o", "proof.txt"]].concat())?;
    let verify = ["--home", "nowhere", "log", "verify", "proof.txt"];
    stage.souverain(&[&verify[..], &["--vkey", log_key]].concat())?;
    let result = format!(
        "wrote a proof of {} that anyone can check offline with the log key",
        Size(stage.path("proof.txt").metadata()?.len())
    );
    stage.print_summary("Prove the export, from the signed audit log", &result)
}

fn recover(stage: &mut Stage<'_>, snapshot: &str) -> Result<(), Error> {
    stage.souverain(&["--home", "there", "get", snapshot, "folder"])?;
    if stage.recover()?.is_none() {
        return Ok(());
    }
    let mut bytes = 0;
    for file in RECOVERED {
        bytes += stage.path(file).metadata()?.len();
    }
    let result = format!(
        "decrypted {} with sh, age and zstd, into files for tar and sqlite3",
        Size(bytes)
    );
    stage.print_summary("Recover the data without this program", &result)
}

fn audit(stage: &mut Stage<'_>) -> Result<(), Error> {
    let audit = ["--home", "here", "audit"];
    let args = [&audit[..], &["--html", "audit.html"]].concat();
    let command = stage.command(&[&args[..], &["--json"]].concat());
    let findings = objects(&stage.run_failing(&shown(&args), command)?)?;
    let failures = findings
        .iter()
        .filter(|finding| finding["status"] == "fail")
        .count();
    let place = [
        "place",
        "home",
        "--operator",
        "Demo",
        "--country",
        "FR",
        "--controlled-from",
        "FR",
    ];
    stage.souverain(&[&audit[..], &place].concat())?;
    stage.souverain(
        &[
            &audit[..],
            &["state", "law", "--by", "Alice", "--answer", "French"],
        ]
        .concat(),
    )?;
    let result = format!(
        "{failures} checks fail, such as the public snapshot; audit.html says how to fix each"
    );
    stage.print_summary(
        "Audit where the data is and who can read it, and declare what no program knows",
        &result,
    )
}

/// Runs this program with `--json`, and returns the objects that it prints.
///
/// The step shows the command without `--json`, as a user would type it.
pub(super) fn json(stage: &mut Stage<'_>, args: &[&str]) -> Result<Vec<Value>, Error> {
    let command = stage.command(&[args, &["--json"]].concat());
    objects(&stage.run(&shown(args), command)?)
}

pub(super) fn objects(output: &str) -> Result<Vec<Value>, Error> {
    let objects: Result<_, _> = output.lines().map(serde_json::from_str).collect();
    objects.map_err(|cause| Error::failed("cannot read the output of a command").with_cause(&cause))
}

pub(super) fn text(objects: &[Value], field: &str) -> String {
    let value = objects.iter().find_map(|object| object[field].as_str());
    value.unwrap_or_default().to_owned()
}

pub(super) fn sum(objects: &[Value], field: &str) -> u64 {
    let values = objects.iter().filter_map(|object| object[field].as_u64());
    values.sum()
}

fn blocks(objects: &[Value]) -> String {
    let size = Size(sum(objects, "bytes"));
    format!("{} blocks, {size}", sum(objects, "blocks"))
}
