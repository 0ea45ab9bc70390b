//! Lists the files in `conventions/`, so that a new framework needs no change to the code.

use std::{env, error::Error, fs, path::Path};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=conventions");
    let mut entries = Vec::new();
    for entry in fs::read_dir("conventions")? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.ends_with(".toml") {
            entries.push(format!(
                "({name:?}, include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/conventions/\", {name:?})))"
            ));
        }
    }
    entries.sort();
    let list = Path::new(&env::var("OUT_DIR")?).join("conventions.rs");
    Ok(fs::write(list, format!("&[{}]", entries.join(",\n")))?)
}
