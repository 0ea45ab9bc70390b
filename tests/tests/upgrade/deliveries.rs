//! The homes, the ticket and the bundle that `tests/homes/make-deliveries` has archived.

use super::OldHome;

#[test]
fn continues_the_deliveries_of_an_earlier_release() {
    continue_deliveries(&OldHome::unpack("deliveries-1"));
}

#[test]
fn continues_with_a_stored_roster() {
    let home = OldHome::unpack("deliveries-2");
    // By today's clock, the archived delivery is overdue.
    let listed = home.shell(
        "mv tenants/birch away
        age=$(($(date +%s) - $(stat -c %Y expected/periods.jsonl) - 60))
        LD_PRELOAD='/usr/$LIB/faketime/libfaketimeMT.so.1' FAKETIME=-$age NO_FAKE_STAT=1 FAKETIME_DONT_FAKE_MONOTONIC=1 /proc/self/fd/9 tenant list
        mv away tenants/birch",
    );
    for text in ["holds the newest delivery", "/srv/tenants/birch is gone"] {
        assert!(listed.stdout.contains(text), "{}", listed.stdout);
    }
    continue_deliveries(&home);
}

#[test]
fn subscriber_keeps_its_losses_and_gaps() {
    for name in ["subscriber-1", "subscriber-2"] {
        let home = OldHome::unpack(name);
        let all = home.expected("deliveries");
        let all: Vec<_> = all.lines().collect();
        let kept_after = |script: &str| {
            let listed = home.shell(&format!(
                "export SOUVERAIN_HOME=acme; {script} >&2; souverain forget --keep-last 1 --yes >&2; souverain list"
            ));
            let nights = (0..all.len()).filter(|night| listed.stdout.contains(all[*night]));
            (nights.collect::<Vec<_>>(), listed.stderr)
        };

        let (kept, said) = kept_after("{ souverain status || true; }");
        assert_eq!(kept, [0, 3, 5], "{name}");
        assert!(
            said.contains("lost data of notes") && said.contains("could hide a loss: 1"),
            "{said}"
        );

        let fill =
            r#"for file in vault/*/snapshots/*.hidden; do mv "$file" "${file%.hidden}"; done"#;
        let (kept, said) = kept_after(&format!("{fill}; {{ souverain sync || [ $? = 4 ]; }}"));
        assert_eq!(kept, [0, 3, 5], "{name}");
        assert!(
            said.contains("has shrunk from 50 rows") && !said.contains("from 40 rows"),
            "{said}"
        );

        assert_eq!(
            kept_after("souverain sync --accept-smaller").0,
            [5],
            "{name}"
        );
    }
}

fn continue_deliveries(home: &OldHome) {
    home.assert_same_json("--home nowhere log deliveries acme.car", "periods.jsonl");
    let dumped = home.shell(
        r#"/proc/self/fd/9 serve --tenants tenants --listen 127.0.0.1:0 --p2p /ip4/127.0.0.1/tcp/0 > started &
        trap 'kill $! && wait' EXIT
        until grep -qs ready started; do kill -0 $!; sleep 0.1; done
        address=$(sed -n 's/^listening //p' started)
        souverain --home acme subscribe --address "$address" >&2
        souverain --home birch subscribe birch.ticket --address "$address" >&2
        sqlite3 app.sqlite "INSERT INTO notes VALUES (1, 'axe')"
        souverain run nightly >&2
        for tenant in acme birch; do souverain --home $tenant sync >&2; done
        souverain --home acme dump latest~1 notes --format csv
        for tenant in acme birch; do souverain --home $tenant dump latest notes --format csv; done"#,
    );
    let texts = dumped
        .stdout
        .lines()
        .filter_map(|row| row.rsplit(',').next());
    let expected = "text anvil text anvil axe text barrel";
    assert_eq!(Vec::from_iter(texts).join(" "), expected);
}
