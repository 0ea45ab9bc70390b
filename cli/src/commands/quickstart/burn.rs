//! End of the short demo: a peer holds a copy, the home is lost, and the data comes back.

use std::{
    fs, thread,
    time::{Duration, Instant},
};

use holders::copies::{CopyState, Records};
use operations::Error;

use super::{
    compare::compare_restored,
    short::{json, sum, text},
    stage::Stage,
};

/// Maximum time for the copy. Usually it takes about a second.
const COPY_TIMEOUT: Duration = Duration::from_secs(60);
const COPY_POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(super) fn run(stage: &mut Stage<'_>) -> Result<(), Error> {
    let office = |args: &[&'static str]| [&["--home", "office"], args].concat();
    stage.souverain(&office(&["init"]))?;
    let owner = stage.start_agent("office", &[])?;
    let holder = stage.start_agent("there", &[])?;
    stage.add_peer("office", "there", &["--name", "friend"])?;
    stage.add_peer("there", "office", &["--hold", "1GiB"])?;
    stage.souverain(&office(&["copy", "add", "friend", "peer:friend"]))?;
    let export = office(&["export", "data/files", "sqlite:data/shop.sqlite"]);
    let snapshot = text(&json(stage, &export)?, "cid");
    wait_for_copy(stage, &snapshot)?;
    stage.print_summary(
        "Let a friend hold a copy of every export of another home",
        "node there fetched the new snapshot by itself, and signed a receipt; it cannot read it",
    )?;

    drop(owner);
    let started = Instant::now();
    fs::rename(
        stage.path("office/identity.txt"),
        stage.path("identity.txt"),
    )?;
    fs::remove_dir_all(stage.path("office"))?;
    stage.record("$ mv office/identity.txt . && rm -r office", started);
    let address = holder.address().unwrap_or_default();
    stage.abbreviate(address, "ADDRESS");
    let from = ["--home", "nowhere", "recover", "--from", address];
    let into = [
        "-i",
        "identity.txt",
        "--into",
        "rescued",
        "--cache",
        "cache",
    ];
    let restored = json(stage, &[&from[..], &into].concat())?;
    compare_restored(stage, "rescued")?;
    let result = format!(
        "restored {} files and directories and {} database rows, all equal to the original",
        sum(&restored, "entries"),
        sum(&restored, "rows")
    );
    stage.print_summary(
        "Lose that home, and get the data back with only your key",
        &result,
    )
}

/// Waits until the agent has recorded the receipt of the holder.
fn wait_for_copy(stage: &mut Stage<'_>, snapshot: &str) -> Result<(), Error> {
    let (started, name) = (Instant::now(), "friend".parse().expect("a valid name"));
    while started.elapsed() < COPY_TIMEOUT {
        stage.context().stop_if_interrupted()?;
        let records = Records::read(&stage.path("office"), &name)?;
        if (records.copies()).any(|(root, copy)| {
            root.to_string() == snapshot && records.state(copy) == CopyState::Copied
        }) {
            stage.record("(the agents copy it)", started);
            return Ok(());
        }
        thread::sleep(COPY_POLL_INTERVAL);
    }
    Err(Error::failed("the copy did not reach the home `there` in time")
        .with_hint("run `souverain -vv quickstart --keep DIR`, then `souverain --home office status` in DIR"))
}
