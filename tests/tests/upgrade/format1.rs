//! Every command reads the snapshots of format 1, and continues with their home. `tests/homes/make-format-1` has made it.

use std::fs;

use connectors::database::StoredDatabase;
use protocol::{
    block::{raw_cid, sha256},
    snapshot::folder,
    unixfs::{self, BuildError, Entry},
};
use serde_json::{Value, json};
use snapshot::{
    blocks::{Blocks, folder::SnapshotFolder},
    keys::{Identities, NoPrompt},
    progress::Progress,
    verify::check_blocks,
};
use souverain_tests::{
    postgres::PostgresServer,
    program::{CommandOutput, Sandbox},
    running::RunningAgent,
};
use store::Store;
use tables::{database::Database, rows::TableDescription};

use super::OldHome;

pub(super) fn old_home() -> OldHome {
    OldHome::unpack("0.1.0-c8c72b9")
}

impl OldHome {
    pub(super) fn cid(&self, name: &str) -> String {
        let cid = fs::read_to_string(self.0.path("cids").join(name));
        cid.expect("the archive has it").trim_end().to_owned()
    }

    /// Runs a script in which `$first` and so on are the CIDs of the snapshots, and `same A B` compares two trees.
    pub(super) fn script(&self, script: &str) -> CommandOutput {
        self.shell(&format!(
            r#"for name in cids/*; do eval "$(basename "$name" | tr - _)=$(cat "$name")"; done
            describe() {{ (cd "$1"; find . -mindepth 1 -printf '%p %y %m %n %T@ %l\n' -type f -exec sha256sum {{}} + | sort); }}
            same() {{ [ "$(describe "$1")" = "$(describe "$2")" ] || {{ echo "$1 differs from $2" >&2; false; }}; }}
            {script}"#
        ))
    }

    /// Returns the tables of the first source of a snapshot.
    fn tables(&self, cid: &str, source: usize) -> Vec<TableDescription> {
        let store = Store::open(&self.0.home(), "test").expect("opens");
        let identity = [self.0.path("home/identity.txt")];
        let identities = Identities::load(&identity, None, std::sync::Arc::new(NoPrompt));
        let root = cid.parse().expect("a CID");
        let snapshot = snapshot::open::open(&store, &root, &identities.expect("loads"), None);
        let snapshot = snapshot.expect("opens");
        let database = StoredDatabase::open(&store, &snapshot, source, &Progress::default());
        database.expect("reads").description().tables.clone()
    }

    /// Asserts that the SQL in an old snapshot tells as much as the manifest of a new one.
    fn assert_same_tables(&self, old: &str, new: &str, source: usize) {
        let describe = |cid| {
            let tables = self.tables(cid, source).into_iter().map(|mut table| {
                table.keys.unique.sort();
                (table.name, table.columns, table.keys)
            });
            tables.collect::<Vec<_>>()
        };
        assert_eq!(describe(old), describe(new));
    }
}

#[test]
fn lists_and_verifies_what_the_first_release_wrote() {
    let home = old_home();
    let listed = home.0.run(&["list", "--json"]).succeeded().objects();
    for line in home.expected("list.jsonl").lines() {
        let old: Value = serde_json::from_str(line).expect("JSON");
        let fields = old.as_object().expect("an object");
        let is_same = |new: &Value| fields.iter().all(|(name, value)| new[name] == *value);
        assert!(listed.iter().any(is_same), "{line}");
    }
    home.assert_same_json("log show", "log.jsonl");
    home.assert_same_json(&format!("show {}", home.cid("second")), "show.jsonl");
    let printed = home.script(
        "souverain share $second
        exec >&2
        souverain verify --all --passphrase-file passphrase.txt
        souverain verify second.car
        souverain verify statement.txt
        souverain log show --details
        souverain log verify
        for file in proof.txt bundle.car; do souverain --home nowhere log verify $file --vkey $(cat expected/vkey); done
        souverain --home other verify $second -i home/identity.txt
        souverain stats
        souverain audit --oscal audit.json || souverain verify audit.json",
    );
    assert_eq!(printed.stdout, "public\nfriends\n");
}

/// The second and the third export began in the same second.
#[test]
fn latest_follows_the_order_of_the_exports() {
    let home = old_home();
    let names = ["latest", "latest~1", "latest~2", "latest~3"];
    let numbers = names.map(|name| home.0.ok(&["dump", name, "number"]));
    assert_eq!(numbers, ["4", "3", "2", "1"]);
}

#[test]
fn restores_with_each_kind_of_key_and_from_each_place() {
    let printed = old_home().script(
        r#"restore() { rm -rf out; souverain "$@" --into out >&2; }
        restore import $second; same files out/files
        [ "$(sqlite3 out/shop.sqlite .dump)" = "$(sqlite3 shop.sqlite .dump)" ]
        restore import second.car --home nowhere -i home/identity.txt; same files out/files
        souverain get $second folder >&2
        souverain verify folder >&2
        restore import $for_guest -i guest.txt --path contract.txt; cat out/contract.txt
        restore import $passphrase --passphrase-file passphrase.txt; cat out/target
        restore import $erasable_1; cat out/record.txt
        restore import $erasable_2; cat out/secret/record.txt
        restore import $second --source files --path hard; cat out/hard
        souverain car export $second again.car >&2
        souverain --home new init >&2
        souverain --home new car import again.car >&2
        restore --home new import latest -i home/identity.txt; same files out/files"#,
    );
    let expected = "first draft\nlinked\ndiagnosis\nhealthy\nlinked\n";
    assert_eq!(printed.stdout, expected);
}

#[test]
fn looks_into_snapshots_as_into_new_ones() {
    let home = old_home();
    let new = home
        .script("souverain export files sqlite:shop.sqlite")
        .stdout;
    let (first, second, new) = (home.cid("first"), home.cid("second"), new.trim_end());
    let run = |args: &[&str]| {
        home.0
            .run(&[args, &["--json"]].concat())
            .complete_unless(&["unreadable-snapshots"])
            .objects()
    };
    // The hash of a file with holes depends on the block size of its file system.
    let files = |cid| {
        let mut listed = run(&["ls", cid]);
        assert!(listed.len() > 12, "{listed:?}");
        listed.retain(|file| file["name"] != "sparse");
        listed
    };
    assert_eq!(files(&second), files(new));
    home.assert_same_tables(&second, new, 1);

    let changes = |old, new| {
        let objects = run(&["diff", old, new]).into_iter();
        let changed = objects.filter(|one| one["change"] != "same" && one["name"] != "sparse");
        let changed = changed.filter(|one| one["stream"] != "files");
        let name = |one: Value| json!([one["type"], one.get("name").unwrap_or(&one["stream"])]);
        changed.map(name).collect::<Vec<_>>()
    };
    assert_eq!(changes(&first, &second), [json!(["file", "contract.txt"])]);
    assert_eq!(changes(&first, new), changes(&first, &second));
    assert_eq!(changes(new, &second), [] as [Value; 0]);

    let found = run(&["find", "contract.txt"]);
    let sizes = found.iter().filter_map(|version| version["bytes"].as_u64());
    assert!(sizes.eq([12, 19]), "{found:?}");
    assert_eq!(home.0.ok(&["dump", &first, "contract.txt"]), "first draft");
    let users = home.0.ok(&["dump", &first, "users", "--format", "csv"]);
    assert!(users.contains("2,2,bob@corp.test"), "{users}");
}

#[test]
fn peers_and_gateways_hand_snapshots_over() {
    let home = old_home();
    let agent = RunningAgent::start(
        &home.0,
        &["--dht", "off", "--http", "127.0.0.1:0", "--gateway"],
    );
    let (peer, gateway) = (agent.tcp(), agent.url(""));
    let printed = home.script(&format!(
        "for name in pulled fetched moved; do souverain --home $name init; done >&2
        souverain --home pulled pull $second --peer {peer} >&2
        souverain --home fetched pull $second --gateway {gateway} >&2
        for name in pulled fetched; do souverain --home $name dump $second contract.txt -i home/identity.txt; done
        souverain --home moved migrate $second --peer {peer} -i home/identity.txt --into out --statement moved.txt >&2
        same files out/files
        souverain verify moved.txt >&2"
    ));
    assert_eq!(printed.stdout, "first draft\nsigned\n".repeat(2));
    printed.assert_stderr_has("all equal the snapshot");
}

#[test]
fn exports_copies_forgets_and_prunes_in_the_old_home() {
    let home = old_home();
    home.script(
        "mkdir disk
        souverain copy add disk ./disk
        souverain plan add nightly files sqlite:shop.sqlite --keep-last 1 --copy-to disk
        souverain run nightly
        souverain run nightly
        souverain copy $second --to disk
        souverain export secret --mode erasable
        souverain export files/a.b --passphrase-file passphrase.txt
        souverain forget $first $for_guest $counter_1 --yes
        souverain prune --leftovers --max-unused 0%
        souverain verify --all --passphrase-file passphrase.txt
        souverain copy test --all
        souverain import $second --into out; same files out/files
        souverain recover $second --from ./disk -i home/identity.txt --into recovered; same files recovered/files
        souverain drill $second --from disk -i home/identity.txt
        souverain log verify",
    );
    let listed = home.0.snapshot_cids();
    let is_listed = |name| listed.contains(&home.cid(name));
    assert!(is_listed("crm") && is_listed("counter-2") && !is_listed("counter-1"));
    assert_eq!(
        home.0.ok(&["log", "vkey"]),
        home.expected("vkey").trim_end()
    );
}

#[test]
fn selects_and_erases_rows_along_the_foreign_keys() {
    let printed = old_home().script(
        r#"query() { souverain import "$1" --source shop --into out.sqlite --replace --yes >&2; sqlite3 out.sqlite "$2"; }
        query $(souverain export --from $second --tenant tenant_id=2) 'SELECT note FROM "Order Lines"'
        souverain subject map sqlite:shop.sqlite --not-personal 'Order Lines' >&2
        souverain subject erase bob@corp.test --yes >&2
        query $first "SELECT email FROM users WHERE email != ''"
        souverain drill $first -i home/identity.txt >&2"#,
    );
    assert_eq!(printed.stdout, "for bob\nann@corp.test\n");
}

/// Takes more than five seconds, because the drill starts a second server.
#[test]
fn restores_and_drills_postgres() {
    let (home, server) = (old_home(), PostgresServer::start());
    let (crm, url) = (home.cid("crm"), server.create_database("crm"));
    let ok = |sandbox: &Sandbox, args: &[&str]| {
        let output = sandbox
            .command(args)
            .env("PATH", server.search_path())
            .output();
        CommandOutput::of(output.expect("runs")).succeeded().stdout
    };
    ok(&home.0, &["import", &crm, "--into", &url]);
    let query = r#"SELECT string_agg(note, ',' ORDER BY n) || encode(lo_get(4711), 'escape') FROM "Sales"."order""#;
    assert_eq!(server.psql(&url, query).trim_end(), "für\nann,for boblarge");
    let new = ok(&home.0, &["export", &url]);
    home.assert_same_tables(&crm, new.trim_end(), 0);
    ok(&home.0, &["drill", &crm, "-i", "home/identity.txt"]);
}

/// A snapshot of about 15 GB has such folders.
#[test]
fn accepts_folders_that_format_2_would_shard() {
    let home = old_home();
    let (sandbox, root) = (&home.0, home.cid("counter-1"));
    sandbox.ok(&["get", &root, "folder"]);
    let opened = || SnapshotFolder::open(&sandbox.path("folder")).expect("opens");
    assert_eq!(opened().root().to_string(), root);

    let place = sandbox.path("folder/s").join(folder(&[0; 32]));
    fs::create_dir(&place).expect("the snapshot lacks this folder");
    let objects = (0_u32..).map(u32::to_le_bytes);
    let objects = objects.filter(|bytes| sha256(bytes)[31] == 0).take(200);
    let entries = objects.map(|bytes| {
        let cid = raw_cid(&sha256(&bytes));
        fs::write(place.join(cid.to_string()), bytes).expect("writes");
        let (name, tsize) = (cid.to_string(), 4);
        Entry { name, cid, tsize }
    });
    let mut sizes = Vec::new();
    let unsharded = unixfs::directory_sharded_above(usize::MAX, entries.collect(), &mut |block| {
        sizes.push(block.bytes().len());
        Ok::<_, BuildError>(())
    });
    assert!(matches!(sizes[..], [size] if size > unixfs::DIRECTORY_SIZE_MAX));
    let large = opened();
    let (root, blocks) = (large.root(), large);
    assert!(
        blocks
            .block(&unsharded.expect("builds").cid)
            .expect("reads")
            .is_some()
    );
    let (report, _) = check_blocks(&blocks, &root, None, &Progress::default()).expect("reads");
    assert_eq!(report.damage, []);
    assert!(report.segments > 200);
}
