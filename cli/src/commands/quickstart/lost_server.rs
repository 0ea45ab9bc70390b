//! Steps of the short demo that need no central server: its recovery, the audit of all tenants, and a mirror.

use std::{fs, time::Instant};

use operations::Error;

use super::{
    short::{json, objects, sum},
    stage::{Stage, shown},
};

pub(super) const OPERATOR: [&str; 2] = ["--home", "saas/home"];
pub(super) const HOMES: [&str; 2] = ["--tenants", "saas/tenants"];

/// Directory that stands for a bucket.
pub(super) const VAULT: &str = "./vault";

pub(super) fn as_operator(stage: &mut Stage<'_>, args: &[&str]) -> Result<String, Error> {
    stage.souverain(&[&OPERATOR[..], args].concat())
}

/// Returns the arguments that start the server at an address.
pub(super) fn serve(address: &str) -> Vec<&str> {
    [
        &OPERATOR[..],
        &["-q", "serve"],
        &HOMES,
        &["--p2p", address, "--listen", "127.0.0.1:0"],
    ]
    .concat()
}

/// Deletes the stopped server, and brings it back at its address.
pub(super) fn recover(stage: &mut Stage<'_>, address: &str, tenants: &[&str]) -> Result<(), Error> {
    let started = Instant::now();
    fs::copy(
        stage.path("saas/home/identity.txt"),
        stage.path("operator.key"),
    )?;
    fs::remove_dir_all(stage.path("saas/home"))?;
    fs::remove_dir_all(stage.path("saas/tenants"))?;
    stage.record(
        "$ cp saas/home/identity.txt operator.key && rm -r saas/home saas/tenants",
        started,
    );
    as_operator(
        stage,
        &[
            &[
                "recover",
                "--from",
                VAULT,
                "-i",
                "operator.key",
                "--new-home",
            ][..],
            &HOMES,
        ]
        .concat(),
    )?;
    let _server = stage.start(&serve(address))?;
    for tenant in tenants {
        stage.souverain(&["--home", tenant, "sync"])?;
    }
    as_operator(stage, &["tenant", "confirm-restore", "--yes"])?;
    as_operator(stage, &["run", "nightly"])?;
    let synced = json(stage, &["--home", tenants[0], "sync"])?;
    let count = synced
        .iter()
        .filter(|one| one["type"] == "delivery")
        .count();
    stage.print_summary(
        "Lose the server's disk, and go on",
        &format!(
            "one key brought the server back, and {} got {count} new delivery without a new ticket",
            tenants[0]
        ),
    )
}

pub(super) fn audit(stage: &mut Stage<'_>) -> Result<(), Error> {
    as_operator(stage, &["run", "nightly"])?;
    let key = as_operator(stage, &["log", "vkey", "--all-tenants"])?;
    stage.abbreviate(key.trim(), "$ROUNDS_KEY");
    as_operator(stage, &["log", "bundle", "all.car", "--all-tenants"])?;
    let (key, page) = (key.trim(), "deliveries.html");
    let args = [
        "--home",
        "nowhere",
        "log",
        "deliveries",
        "all.car",
        "--vkey",
        key,
        "--html",
        page,
    ];
    let command = stage.command(&[&args[..], &["--json"]].concat());
    let mut report = objects(&stage.run_failing(&shown(&args), command)?)?;
    report.retain(|one| one["type"] == "deliveries");
    let [confirmed, missing, unconfirmed] =
        ["confirmed", "missing", "unconfirmed"].map(|state| sum(&report, state));
    let result = format!(
        "{} tenants: {confirmed} deliveries are confirmed, {missing} are missing, and {unconfirmed} have no receipt yet",
        report.len()
    );
    stage.print_summary(
        "Deliver again: with one key, an auditor still sees each tenant's gap, offline",
        &result,
    )
}

/// Sets up the home `new-acme` with only the key of the tenant.
pub(super) fn subscribe_at_mirror(stage: &mut Stage<'_>) -> Result<(), Error> {
    stage.souverain(&[
        "--home",
        "new-acme",
        "subscribe",
        "--from",
        VAULT,
        "-i",
        "acme/identity.txt",
    ])?;
    stage.souverain(&["--home", "new-acme", "sync"]).map(drop)
}
