//! The hint after damage to a home names a command that repairs it.

use std::{
    fs::{self, File},
    os::unix::fs::FileExt,
    path::Path,
};

use souverain_tests::packs::damage_largest_block;

use super::sandbox_with;
use crate::souverain::{Sandbox, noise};

/// Returns a home whose only snapshot has a copy in the directory `usb`.
fn copied() -> Sandbox {
    let sandbox = sandbox_with(&[("src/small", "text")]);
    sandbox.write("src/f", noise(300_000));
    sandbox.ok(&["export", "src"]);
    sandbox.ok(&["copy", "add", "usb", "./usb"]);
    sandbox.ok(&["copy", "latest", "--to", "usb"]);
    sandbox
}

/// Returns the first command in the hint of a failed import.
fn advised_command(sandbox: &Sandbox) -> String {
    let ran = sandbox.run(&["import", "latest", "--into", "to"]);
    let hint = ran.stderr.split_once("Hint: ").expect("a hint").1;
    let command = hint.split_once("`souverain ").expect("a command").1;
    command.split('`').next().expect("a text").to_owned()
}

fn open(pack: &Path) -> File {
    File::options().write(true).open(pack).expect("opens")
}

#[test]
fn the_advised_command_repairs_a_pack() {
    let damages: [fn(&Path) -> std::io::Result<()>; 5] = [
        |pack| open(pack).set_len(0),
        |pack| open(pack).set_len(100_000),
        |pack| fs::remove_file(pack),
        |pack| open(pack).write_all_at(&[0; 4096], 0),
        |pack| {
            damage_largest_block(pack);
            Ok(())
        },
    ];
    for damage in damages {
        let sandbox = copied();
        damage(&sandbox.home().join("packs/00000000.car")).expect("damages");
        let command = advised_command(&sandbox);
        sandbox.ok(&command.split(' ').collect::<Vec<_>>());
        sandbox.ok(&["import", "latest", "--into", "to"]);
        assert!(fs::read(sandbox.path("to/f")).expect("reads") == noise(300_000));
    }
}

#[test]
fn the_advised_command_replaces_a_home_without_an_index() {
    let sandbox = copied();
    fs::remove_dir_all(sandbox.home().join("index")).expect("removes");
    let command = advised_command(&sandbox);
    let command = command.replace("HOLDER", "./usb").replace("HOME", "home");
    sandbox.ok(&command.split(' ').collect::<Vec<_>>());
    assert_eq!(
        sandbox.ok(&["--home", "NEW", "dump", "latest", "small"]),
        "text"
    );
}
