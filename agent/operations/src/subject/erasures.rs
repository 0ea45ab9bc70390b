//! Copies the list of erasures out of a home, or into it.

use std::{
    io::{Read, Write},
    path::{Path, PathBuf},
};

use common::{
    Error, Session,
    erasures::read_list,
    input::{KeyOptions, SnapshotInput},
    output_file::OutputFile,
};
use delivery::lost_erasures;
use persons::ErasureList;
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::home::Home;

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// File to write; an older copy of the list is replaced
    #[arg(value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Add the erasures in this list, so that all restores in this home apply them; can be repeated
    #[arg(long, value_name = "CID|FILE")]
    pub add: Vec<SnapshotInput>,
    #[command(flatten)]
    pub keys: KeyOptions,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// Number of erasures in the list of the home.
    pub erasures: usize,
}

/// Adds the lists of `add` to that of the home, and then writes it to `file`.
pub fn run(session: &Session, options: &Options) -> Result<Report, Error> {
    session.logged(|| {
        let home = &session.open_home()?;
        let mut list = ErasureList::of_home(home)?.unwrap_or_default();
        if !options.add.is_empty() {
            session.log_entry.begin(home, Action::CONFIG)?;
            for input in &options.add {
                list.merge(read_list(session, input, &options.keys)?);
            }
            list = list.add_to(home)?;
            session
                .log_entry
                .add_detail("erasures", &list.count().to_string());
            session.log_entry.record_success()?;
        }
        if let Some(path) = &options.file {
            let mut file = match is_older_copy(path, &list) {
                true => OutputFile::replacing(path)?,
                false => OutputFile::create(path)?,
            };
            file.writer().write_all(list.encode().as_bytes())?;
            file.publish()?;
        }
        Ok(Report {
            erasures: list.count(),
        })
    })
}

/// Returns the list of a home as its file has it, or `None` if the home has no list.
pub fn text(home: &Home) -> Result<Option<String>, Error> {
    lost_erasures::require_complete(home.path())?;
    Ok(ErasureList::of_home(home)?.map(|list| list.encode()))
}

/// Returns true if replacing a file with the list loses nothing.
fn is_older_copy(path: &Path, list: &ErasureList) -> bool {
    // UTF-16 and CRLF make a copy longer.
    let (mut bytes, len_max) = (Vec::new(), 4 * list.encode().len() as u64);
    let is_read = path.is_file()
        && std::fs::File::open(path)
            .and_then(|file| file.take(len_max).read_to_end(&mut bytes))
            .is_ok();
    ErasureList::parse_file(&bytes).is_some_and(|mut old| {
        old.merge(list.clone());
        is_read && old == *list
    })
}
