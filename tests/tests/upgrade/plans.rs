//! The plans, the erasure, the live copies and the download that `tests/homes/make-plans` has archived.

use super::{OldHome, rounds::SERVE};

const ARCHIVE: &str = "0.2.0-55f0600f.plans";
/// Each plan, and the path of its database in an import.
const PLANS: [(&str, &str); 3] = [
    ("plain", "plain"),
    ("mapped", "mapped"),
    ("drafted", "drafted/drafted.sqlite"),
];

#[test]
fn opens_the_deliveries_and_the_download_of_an_earlier_release() {
    let home = OldHome::unpack(ARCHIVE);
    let output = home.shell(
        "mkdir new
        for plan in plain mapped drafted; do souverain --home acme import $plan --into new/$plan >&2 || [ $plan$? = plain4 ]; done
        souverain --home acme dump drafted users --format csv --ignore-erasures
        souverain --home nowhere dump birch.zip invoices --format csv -i birch.key",
    );

    for text in ["bob@acme.test", "2,2,CHF,barrel"] {
        assert!(output.stdout.contains(text), "{output:#?}");
    }
    for (plan, path) in PLANS {
        let dump = |folder: &str| home.0.sqlite(&format!("{folder}/{path}"), ".dump");
        assert_eq!(dump("new"), dump("expected"), "{plan}");
        // The erasure did not search the database of `plain`.
        assert_eq!(dump("new").contains("bob@"), plan == "plain", "{plan}");
    }
    assert_eq!(
        home.0.read("new/drafted/media/invoices/anvil.pdf"),
        "anvil\n"
    );
}

#[test]
fn each_kind_of_plan_delivers_its_old_rows_to_the_live_copies() {
    let home = OldHome::unpack(ARCHIVE);
    home.shell(&format!(
        r#"{SERVE}
        for plan in plain mapped drafted; do
            sqlite3 $plan.sqlite "UPDATE invoices SET item = 'axe' WHERE id = 1"
            souverain run $plan >&2
        done
        # The translation withholds a table that the live copies have.
        if souverain --home acme sync >&2; then exit 1; fi
        souverain --home acme sync --accept-smaller >&2
        mkdir new
        for plan in plain mapped drafted; do souverain --home acme import $plan --into new/$plan >&2; done"#
    ));

    let rows = "SELECT id, name FROM orgs; SELECT id FROM users; SELECT * FROM members; SELECT * FROM hours;
        SELECT id, org_id FROM api_tokens; SELECT * FROM countries; SELECT * FROM margins; SELECT id, currency FROM invoices";
    for (plan, path) in PLANS {
        let query = |folder: &str| home.0.sqlite(&format!("{folder}/{path}"), rows);
        assert_eq!(query("new"), query("expected"), "{plan}");

        let dump = home.0.sqlite(&format!("new/{path}"), ".dump");
        assert!(!dump.contains("hash-of"), "{plan}: {dump}");

        let invoices = home.0.read(&format!("live/{plan}/{plan}/invoices.csv"));
        assert!(invoices.contains("axe"), "{plan}: {invoices}");
    }
    assert_eq!(
        home.0.read("new/drafted/media/invoices/anvil.pdf"),
        "anvil\n"
    );
    let live = "SELECT item FROM invoices; SELECT id FROM users";
    assert_eq!(home.0.sqlite("live.sqlite", live), "axe\n1\n4\n");
}

#[test]
fn plan_with_a_pattern_that_names_no_tenant_goes_on_without_its_files() {
    let home = OldHome::unpack(ARCHIVE);
    let output = home.shell(
        "! souverain --home tenants/birch run own
        souverain --home tenants/birch import latest -i birch.key --into new >&2",
    );

    for text in ["`--shared-files`", "some files are left out"] {
        output.assert_stderr_has(text);
    }
    assert!(!home.0.path("new/manuals").exists());
    assert_eq!(home.0.read("new/media/invoices/barrel.pdf"), "barrel\n");
}
