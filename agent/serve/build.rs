//! Builds the reader and the portal with `agent/web/build`, and copies them to where the crate includes them. A page that is not built is empty.

use std::{env, fs, io, path::Path, process::Command};

const WEB: &str = "../web";

fn main() -> io::Result<()> {
    let web = Path::new(WEB);
    let built = build(web);
    if let Err(cause) = &built {
        println!("cargo::warning=cannot build the reader and the portal: {cause}");
        println!(
            "cargo::warning=they need Node 20 or later, with npm; all else works without them"
        );
    }
    for entry in fs::read_dir(web)? {
        let name = entry?.file_name();
        // After a failure, a later `agent/web/build` brings the pages in.
        if name != "node_modules" && name != "tests" && (name != "dist" || built.is_err()) {
            println!("cargo::rerun-if-changed={}", web.join(name).display());
        }
    }
    let folder = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("OUT_DIR is not set"))?;
    for name in ["reader.html", "portal.html"] {
        let page = match fs::read(web.join("dist").join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            page => page?,
        };
        fs::write(Path::new(&folder).join(name), page)?;
    }
    Ok(())
}

fn build(web: &Path) -> Result<(), String> {
    let output = Command::new("node").arg(web.join("build")).output();
    let output = output.map_err(|cause| format!("cannot run `node`: {cause}"))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    match output.status.success() {
        true => Ok(()),
        false => Err(errors.trim().replace('\n', "; ")),
    }
}
