//! Prints one line for each row of a table, without erased persons: `read_table HOME SNAPSHOT TABLE`.

#![allow(clippy::print_stdout, clippy::print_stderr)]

use souverain_operations::{Session, Warning, dump};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [home, snapshot, table] = &arguments[..] else {
        return Err("usage: read_table HOME SNAPSHOT TABLE".into());
    };
    let session = Session::open(home, |warning: &Warning| eprintln!("{}", warning.text))?;
    let options = dump::Options::new(snapshot.parse()?);

    dump::rows(&session, &options, table, |row| {
        let mut fields = Vec::new();
        for (column, value) in row.columns.iter().zip(row.values) {
            fields.push(match value {
                Some(value) => format!("{column}={:?}", value.text),
                None => format!("{column}=NULL"),
            });
        }
        println!("{}", fields.join(" "));
        Ok(())
    })?;
    Ok(())
}
