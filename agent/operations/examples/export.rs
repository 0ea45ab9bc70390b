//! Exports sources into a home, and prints the CID of the snapshot: `export HOME SOURCE…`

use std::{
    env,
    error::Error,
    io::{self, Write},
};

use souverain_operations::{Session, Warning, export};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<_> = env::args_os().skip(1).collect();
    let [home, _, ..] = &arguments[..] else {
        return Err("usage: export HOME SOURCE…".into());
    };
    let session = Session::open(home, |warning: &Warning| {
        let _ = writeln!(io::stderr(), "{}: {}", warning.code, warning.text);
    })?;
    let options = export::Options::new(&arguments[1..]);
    let report = export::run(&session, &options, &mut |_event| Ok(()))?;
    if let Some(root) = report.root {
        writeln!(io::stdout(), "{root}")?;
    }
    Ok(())
}
