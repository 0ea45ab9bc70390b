//! Sizes and rates in options and settings.

use std::fs;

use super::{sandbox, write};

#[test]
fn sizes_have_their_stated_values() {
    let sandbox = sandbox();
    for (size, bytes) in [
        ("1k", 1024),
        ("1.5G", 3 << 29),
        ("1 Mo", 1_000_000),
        ("1KB", 1000),
    ] {
        let cid = sandbox.ok(&["export", "tree", "--exclude-larger-than", size]);
        let shown = sandbox.ok(&["show", &cid]);
        assert!(
            shown.contains(&format!("larger than {bytes} bytes")),
            "{shown}"
        );
    }
    let export = sandbox.run(&["export", "tree", "--exclude-larger-than", "1,500k"]);
    export.exited(2, "write 1500k or 1.5k");
}

#[test]
fn rate_with_a_decimal_comma_is_refused_also_in_stored_settings() {
    let sandbox = sandbox();
    fs::create_dir(sandbox.path("u")).expect("creates");
    let add = |limit| {
        sandbox.run(&[
            "copy",
            "add",
            "u",
            "./u",
            "--exports",
            "named",
            "--limit",
            limit,
        ])
    };
    add("00:00-23:59=1,5MiB").exited(2, "write `1.5MiB` or `1B,5MiB`");
    assert!(
        add("00:00-00:01=10")
            .succeeded()
            .stderr
            .contains("stalls a copy")
    );
    add("00:00-23:59=1.5MiB").succeeded();
    sandbox.ok(&["export", "tree"]);
    let path = "home/holders/u/holder.json";
    write(
        &sandbox,
        path,
        sandbox.read(path).replace("1.5MiB", "1,5MiB"),
    );
    let copy = ["copy", "latest", "--to", "u"];
    sandbox.run(&copy).exited(1, "decimal comma");
    add("1.5 Mo/s").succeeded();
    sandbox.ok(&copy);
}
