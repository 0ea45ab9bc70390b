//! Copies at the holders of a home.

use std::fs;

use super::{Findings, assert_found_and_fixed, declare, evidence, exported, shell};

#[test]
fn copy_counts_until_it_is_released() {
    let (sandbox, root) = exported();
    let run = |script: &str| shell(&sandbox, script).succeeded();
    let _ = run("mkdir mnt; souverain copy add disk mnt/disk; souverain copy latest --to disk");
    let second = souverain_tests::federation::export(&sandbox, "invoice");
    let _ = run("souverain copy latest --to disk");
    let unknown = || evidence(Findings::of(&sandbox).one("places-holders", "fail"));
    let found = unknown();
    assert!(found.contains(&root) && found.contains(&second), "{found}");
    assert!(
        found.contains("was copied to") && found.contains("mnt/disk"),
        "{found}"
    );

    // The log has the release, but the holder has not carried it out.
    let _ = run(&format!("mv mnt away; souverain forget {root} --yes"));
    assert!(unknown().contains(&root));
    let _ = run("mv away mnt; souverain prune");
    assert!(!unknown().contains(&root));

    declare(&sandbox, "disk", "US", "US");
    let findings = Findings::of(&sandbox);
    let fix = &findings.one("places-holders", "fail")["fix"][0];
    assert!(
        fix.as_str()
            .is_some_and(|fix| fix.ends_with(" copy remove disk")),
        "{fix}"
    );
    let _ = run("souverain copy remove disk");
    assert_found_and_fixed(&sandbox, "places-holders", &[&second]);
}

#[test]
fn failed_holder_is_a_finding_and_no_way_out() {
    let (sandbox, root) = exported();
    let script =
        "souverain verify latest; souverain copy add disk ./disk; souverain copy latest --to disk";
    shell(&sandbox, script).succeeded();
    let drill = |options: &str| {
        shell(
            &sandbox,
            &format!("souverain drill {root} -i home/identity.txt {options}"),
        )
    };
    let drilled = drill("--block home").succeeded();
    assert!(drilled.stdout.contains("/disk"), "{drilled:#?}");
    drill("--block home --block disk").failed(1, "no holder is left");

    fs::rename(sandbox.path("disk"), sandbox.path("away")).expect("renames");
    drill("--from disk").failed(1, "from the holder disk");
    assert_ne!(sandbox.run(&["copy", "test"]).code, Some(0));
    fs::rename(sandbox.path("away"), sandbox.path("disk")).expect("renames");
    assert_found_and_fixed(
        &sandbox,
        "fresh-verification",
        &["Do not rely on the holder"],
    );
}
