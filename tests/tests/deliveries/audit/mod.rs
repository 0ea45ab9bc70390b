//! The audit of all tenants, witnessed times, and the comparison of files with a home.

mod comparison;
mod dates;
mod losses;
mod node;
mod script;
mod witnessed;

use std::fs;

use delivery::{format::audit::Section, rounds::RoundLog};
use protocol::{block::Block, car};
use serde_json::json;
use snapshot::{clock::now_ms, keys::Identities};
use souverain_tests::program::{CommandOutput, Sandbox, of_type};

use super::{
    liar::{Lie, sign_round},
    service::run,
};

/// Returns the home of a server with the tenants acme and birch, before its first round.
fn operator() -> Sandbox {
    let operator = Sandbox::new();
    operator.sqlite(
        "app.db",
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2)",
    );
    fs::create_dir(operator.path("tenants")).expect("creates");
    run(
        &operator,
        "plan add nightly sqlite:app.db --each-tenant tenants.id --tenants tenants",
    )
    .succeeded();
    for (id, name) in [(1, "acme"), (2, "birch")] {
        let (_, recipient) = Identities::ephemeral();
        run(
            &operator,
            &format!("tenant add {name} --id {id} --tenants tenants --to {recipient}"),
        )
        .succeeded();
    }
    operator
}

/// Returns the output of a command that must succeed.
#[track_caller]
fn ok(home: &Sandbox, line: &str) -> String {
    run(home, line).succeeded().stdout.trim_end().to_owned()
}

fn offline(operator: &Sandbox, line: &str) -> CommandOutput {
    run(operator, &format!("--home nowhere log {line}"))
}

#[test]
fn one_bundle_and_one_key_show_each_tenant() {
    let operator = operator();
    let key = ok(&operator, "log vkey --all-tenants");
    run(&operator, "log bundle all.car --all-tenants").failed(1, "no round yet");
    ok(&operator, "run nightly");
    assert_ne!(ok(&operator, "log key rotate --all-tenants"), key);
    ok(&operator, "log key recover --from 3 --all-tenants");
    operator
        .run_at("+24h", &["run", "nightly", "--only", "acme"])
        .succeeded();
    operator.run_at("+48h", &["run", "nightly"]).succeeded();
    ok(
        &operator,
        "log bundle all.car --all-tenants --operator <Cloud> --disclose name=birch",
    );
    let bytes = fs::read(operator.path("all.car")).expect("reads");
    assert!(memchr::memmem::find(&bytes, b"dacme").is_none());

    let objects = offline(
        &operator,
        &format!("deliveries all.car --vkey {key} --json --html all.html"),
    )
    .exited(1, "")
    .objects();
    let tenants = of_type(&objects, "deliveries");
    let counts = Vec::from_iter(
        tenants
            .iter()
            .map(|one| [&one["tenant"], &one["unconfirmed"], &one["missing"]]),
    );
    assert_eq!(json!(counts), json!([["birch", 2, 1], [null, 3, 0]]));
    assert_eq!(of_type(&objects, "period").len(), 6);
    assert_eq!(of_type(&objects, "rounds")[0]["trusted"], true);
    let own = run(&operator, "log deliveries --origin acme --json")
        .succeeded()
        .objects();
    assert_eq!(of_type(&own, "deliveries")[0]["label"], tenants[1]["label"]);
    let page = operator.read("all.html");
    let text = offline(&operator, "deliveries all.car --origin birch")
        .exited(1, "1 period is missing")
        .stdout;
    for word in ["Cloud", "birch", "MISSING", "never enrolled"] {
        assert!(page.contains(word) && text.contains(word), "{word}: {text}");
    }
    assert!(!page.contains("<Cloud>") && !operator.path("nowhere").exists());

    assert!(
        offline(&operator, &format!("verify all.car --vkey {key}"))
            .succeeded()
            .stdout
            .contains("2 tenants")
    );
    assert_eq!(
        offline(&operator, "verify all.car --json")
            .succeeded()
            .objects()[0]["vouched"],
        false
    );
    offline(
        &operator,
        &format!("deliveries all.car --vkey {}", ok(&operator, "log vkey")),
    )
    .failed(3, "the key belongs to");
    run(
        &operator,
        "log bundle other.car --all-tenants --disclose name=cedar",
    )
    .failed(2, "matches no tenant");
    let folder = ok(&operator, "log publish --all-tenants");
    ok(&operator, &format!("log verify {folder} --vkey {key}"));
    ok(&operator, "log verify --all-tenants");
    assert_eq!(
        ok(&operator, "log checkpoint --all-tenants").lines().nth(1),
        Some("6")
    );
    assert_eq!(
        ok(&operator, "log show --all-tenants"),
        ok(&operator, "log show all.car")
    );
}

#[test]
fn false_rounds_and_altered_bundles_fail_and_lost_leaves_are_shown() {
    let operator = operator();
    ok(&operator, "run nightly");
    let log = RoundLog::open(&operator.home())
        .expect("opens")
        .expect("exists");
    for (lie, text) in [
        (Lie::Dropped, "lacks a tenant"),
        (Lie::TwoLeaves, "two leaves"),
    ] {
        let round = sign_round(&operator.home(), "acme", now_ms(), lie);
        ok(&operator, &format!("log bundle {lie:?}.car --all-tenants"));
        for command in ["deliveries", "verify"] {
            offline(&operator, &format!("{command} {lie:?}.car")).failed(3, text);
        }
        fs::remove_file(log.changes_file(round.seq)).expect("removes");
    }
    ok(&operator, "run nightly");
    fs::write(log.changes_file(4), "rot").expect("writes");
    ok(&operator, "log verify --all-tenants");
    fs::write(log.changes_file(4), "rot").expect("writes");
    fs::remove_dir_all(operator.path("tenants/.rounds")).expect("removes");
    run(&operator, "log bundle all.car --all-tenants").failed(1, "round 4 are lost");
    ok(&operator, "run nightly");
    ok(
        &operator,
        "log bundle all.car --all-tenants --disclose names",
    );
    for command in [
        "verify all.car",
        "deliveries all.car",
        "deliveries all.car --accept-lost-rounds 3",
        "deliveries all.car --accept-lost-rounds 99",
    ] {
        offline(&operator, command).exited(1, "--accept-lost-rounds 4");
    }
    let output = offline(&operator, "deliveries all.car --accept-lost-rounds 4")
        .exited(0, "rounds 2 to 4 are lost");
    assert!(
        output
            .stdout
            .contains("6 without a receipt, 0 late, 0 missing"),
        "{}",
        output.stdout
    );

    let bytes = fs::read(operator.path("all.car")).expect("reads");
    let blocks: Vec<Block> = car::Reader::new(&bytes[..])
        .expect("opens")
        .flatten()
        .collect();
    for withheld in &blocks[5..] {
        let mut file = car::Writer::new(Vec::new(), &[*blocks[0].cid()]).expect("writes");
        blocks
            .iter()
            .filter(|block| *block != withheld)
            .try_for_each(|block| file.write(block))
            .expect("writes");
        operator.write("cut.car", file.finish().expect("writes"));
        let text = match Section::parse(withheld.bytes()) {
            Some(Section::Changes { .. }) => "changes that are missing",
            Some(_) => "no valid signature",
            None => "entry",
        };
        offline(&operator, "deliveries cut.car").failed(3, text);
    }
}
