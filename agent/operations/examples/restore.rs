//! Restores a snapshot into an empty directory or database: `restore HOME SNAPSHOT TARGET`

use std::{
    env,
    error::Error,
    io::{self, Write},
};

use souverain_operations::{Session, Warning, restore};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [home, snapshot, target] = &arguments[..] else {
        return Err("usage: restore HOME SNAPSHOT TARGET".into());
    };
    let session = Session::open(home, |warning: &Warning| {
        let _ = writeln!(io::stderr(), "{}: {}", warning.code, warning.text);
    })?;
    let options = restore::Options::new(snapshot.parse()?, target);

    // This reads and checks, and changes nothing.
    let planned = restore::prepare(&session, &options)?;
    for stream in planned.preview().streams {
        writeln!(io::stdout(), "{}: {} bytes", stream.stream, stream.bytes)?;
    }

    // This leaves out erased persons, and adds an entry to the log.
    for source in planned.apply()?.sources {
        writeln!(io::stdout(), "restored {}", source.target)?;
    }
    Ok(())
}
