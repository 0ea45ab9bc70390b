//! The modules of the reader in Node, and the pages that `agent/web/build` makes of them.

use std::{fs, path::Path};

use souverain_tests::{child, mysql::Flavor, program::program};

use super::{Host, succeed};

const PROJECT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

#[test]
fn modules_of_the_reader_pass_their_tests_in_node() {
    let web = Path::new(PROJECT).join("agent/web");
    let files = fs::read_dir(web.join("tests")).expect("reads").flatten();
    let tests =
        (files.map(|file| file.path())).filter(|path| path.to_string_lossy().ends_with(".test.js"));
    let output = succeed(
        child::command("node")
            .arg("--test")
            .args(tests)
            .env("MYSQL_URL", Flavor::Mysql.shared().named("mysql").url())
            .env("MARIADB_URL", Flavor::Mariadb.shared().named("mysql").url())
            .env("SOUVERAIN", program())
            .env("PROJECT", PROJECT)
            .current_dir(&web),
    );
    assert!(!output.contains("# pass 0"), "{output}");
}

#[test]
fn server_has_the_pages_that_a_build_in_another_folder_gives() {
    let host = Host::new(&[], "");
    host.shell(&format!(
        "mkdir other && cp -R '{PROJECT}/agent/web' other && rm other/web/dist/*.html"
    ));
    succeed(&mut child::command(host.path("other/web/build")));
    for name in ["reader", "portal"] {
        let url = host.url(&format!("/{name}"));
        let headers = host.shell(&format!(
            "curl -sSf --noproxy '*' -D - -o {name}.html {url} && cmp {name}.html other/web/dist/{name}.html"
        ));
        assert!(headers.contains("frame-ancestors 'none'"), "{headers}");
        assert!(headers.contains("nosniff"), "{headers}");
    }
}
