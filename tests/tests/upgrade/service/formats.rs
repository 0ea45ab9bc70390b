//! JSON files, a snapshot with a CSV dialect, and one of MySQL.

use std::fs;

use serde_json::json;
use souverain_tests::mysql::Flavor;

use super::{OldService, repository};

#[test]
fn reads_a_snapshot_with_a_csv_dialect() {
    for service in OldService::all() {
        service.assert_prints("--home formats show csv", "csv.jsonl");
        let shown = service.ok("--home formats show csv");
        for part in ["';'", "windows-1252", "Liste des clients"] {
            assert!(shown.contains(part), "{shown}");
        }
        let rows = service.run("--home formats dump csv clients --format jsonl");
        let expected = [
            json!({"nom": "Lefèvre", "prix": "12,50"}),
            json!({"nom": "", "prix": null}),
        ];
        assert_eq!(rows.succeeded().objects(), expected);
    }
}

#[test]
fn imports_a_json_file_and_notices_an_edit() {
    for service in OldService::all() {
        service.ok("--home formats import --input kinds.json --into sqlite:kinds.sqlite");
        let values = service
            .files
            .sqlite("kinds.sqlite", "SELECT quote(value) FROM kinds");
        assert_eq!(values, "9007199254740993\n1.0\nX'00FF'\n'é'\nNULL\n");

        let edited = service.files.read("kinds.json").replace('é', "e");
        service.files.write("edited.json", edited);
        let import = "--home formats import --input edited.json --into sqlite:edited.sqlite";
        service.run(import).failed(3, "changed after the export");
    }
}

#[test]
fn erasure_applies_to_the_snapshot_and_the_json_file_of_the_operator() {
    for service in OldService::all() {
        for (input, file) in [("whole", "a.sqlite"), ("--input app.json", "b.sqlite")] {
            service.ok(&format!("import {input} --into sqlite:{file}"));
            let users = service.files.sqlite(file, "SELECT id FROM users");
            assert_eq!(users, "1\n3\n4\n5\n", "{input}");
        }
    }
}

#[test]
fn reads_and_converts_a_mysql_snapshot_without_a_server() {
    for service in OldService::all() {
        service.assert_prints("--home formats show mysql", "mysql.jsonl");
        service.ok("--home formats verify --all");
        let labels = service.column("--home formats dump mysql items", "label");
        assert_eq!(labels, ["tea\t🍵", ""]);
        service.ok("--home formats import mysql --into sqlite:shop.sqlite --allow-loss rules");
        let query = "SELECT name, size, hex(picture) FROM shops JOIN items ON shop_id = shops.id ORDER BY name";
        assert_eq!(
            service.files.sqlite("shop.sqlite", query),
            "Genève|it's big|00FF\nKöln||\n"
        );
    }
}

#[test]
fn restores_the_snapshot_and_the_json_file_into_mysql() {
    let server = Flavor::Mysql.shared();
    let original = server.database();
    original.execute(fs::read(repository().join("tests/homes/service/mysql.sql")).expect("reads"));
    for service in OldService::all() {
        for input in ["mysql", "--input mysql.json"] {
            let restored = server.database();
            service.ok(&format!(
                "--home formats import {input} --into {}",
                restored.url()
            ));
            assert_eq!(restored.dump(), original.dump(), "{input}");
        }
    }
}
