//! The log of rounds, the bundle, the mirror and the state of a server that `tests/homes/make-rounds` has archived.

use super::OldHome;

pub(super) const SERVE: &str = r#"/proc/self/fd/9 serve --tenants tenants --listen 127.0.0.1:0 --p2p /ip4/127.0.0.1/tcp/0 > started &
    trap 'kill $! && wait' EXIT
    until grep -qs ready started; do kill -0 $!; sleep 0.1; done
    souverain --home acme subscribe --address "$(sed -n 's/^listening //p' started)" >&2"#;

#[test]
fn audits_and_continues_the_rounds_of_an_earlier_release() {
    let home = OldHome::unpack("rounds-1");
    home.assert_same_json(
        "--home nowhere log deliveries all.car --vkey $(cat expected/rounds.vkey)",
        "tenants.jsonl",
    );
    continue_rounds(&home, SERVE);
}

#[test]
fn reads_the_mirror_and_recovers_the_server_of_an_earlier_release() {
    let home = OldHome::unpack("rounds-1");
    // In time, the archived delivery is overdue, which can fail `sync`.
    let mirrored = home.shell(
        "mv home/identity.txt .
        rm -r home tenants
        souverain --home new subscribe --from ./vault -i acme/identity.txt --vkey $(cat expected/acme.vkey) >&2
        souverain --home new sync >&2 || true
        souverain --home new dump latest notes --format csv -i acme/identity.txt",
    );
    assert!(mirrored.stdout.contains("1,anvil"), "{mirrored:#?}");
    let recover = format!(
        "souverain recover --from ./vault -i identity.txt --new-home --tenants tenants >&2
        {SERVE}
        souverain --home acme sync >&2 || true
        souverain tenant confirm-restore --yes >&2"
    );
    continue_rounds(&home, &recover);
}

#[test]
fn audits_recovers_and_continues_frequent_rounds_of_an_earlier_release() {
    let home = OldHome::unpack("rounds-2");
    home.assert_same_json(
        "--home nowhere log deliveries all.car --vkey $(cat expected/rounds.vkey)",
        "tenants.jsonl",
    );
    let output = home.shell(&format!(
        r#"mv home/identity.txt .
        rm -r home tenants
        souverain recover --from ./vault -i identity.txt --new-home --tenants tenants >&2
        sqlite3 app.sqlite "INSERT INTO notes VALUES (1, 'axe')"
        {SERVE}
        souverain --home acme sync >&2 || true
        souverain tenant confirm-restore --yes >&2
        souverain run nightly >&2
        souverain --home acme sync >&2
        souverain --home acme dump latest notes --format csv
        souverain log bundle new.car --all-tenants >&2
        souverain --home nowhere log verify new.car --vkey $(cat expected/rounds.vkey) >&2
        souverain --home acme status >&2"#
    ));
    assert!(output.stdout.contains("1,axe"), "{output:#?}");
}

/// Asserts that the subscriber gets a third round of the same log, after a script has started the server.
fn continue_rounds(home: &OldHome, start: &str) {
    let output = home.shell(&format!(
        r#"{start}
        sqlite3 app.sqlite "INSERT INTO notes VALUES (1, 'axe')"
        souverain run nightly >&2
        souverain --home acme sync >&2
        souverain --home acme dump latest notes --format csv
        cat acme/log/*/checkpoint"#
    ));
    let key = home.expected("rounds.vkey");
    let (origin, _) = key.split_once('+').expect("a key");
    for text in ["1,axe", &format!("{origin}\n4\n")] {
        assert!(output.stdout.contains(text), "{output:#?}");
    }
}
