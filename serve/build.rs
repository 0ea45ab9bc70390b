//! Copies the pages that `web/build` has made to where the crate includes them. A page that is not built is empty.

use std::{env, fs, io, path::Path};

const PAGES: &str = "../web/dist";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={PAGES}");
    let folder = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("OUT_DIR is not set"))?;
    for name in ["reader.html", "portal.html"] {
        let page = match fs::read(Path::new(PAGES).join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            page => page?,
        };
        fs::write(Path::new(&folder).join(name), page)?;
    }
    Ok(())
}
