//! `souverain subject erasures`: copies the list of erasures out of a home, or into it.

use std::{
    io::{Read, Write},
    path::{Path, PathBuf},
};

use operations::{
    Error,
    input::{KeyOptions, SnapshotInput},
    output_file::OutputFile,
};
use privacy::subject::ErasureList;
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::home::Home;

use crate::{commands::options::read_list, context::Context};

/// Copy the encrypted list of erasures to a file, or add a list to this home
///
/// With the file and an identity, `--erasures` leaves erased persons out of a restore in any home. `souverain export FILE` gives
/// the list a CID. Without arguments, prints the number of erasures.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain subject erasures /mnt/backup/erasures.txt\n  \
    souverain subject erasures --add /mnt/backup/erasures.txt")]
pub(crate) struct Args {
    /// File to write; an older copy of the list is replaced
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// Add the erasures in this list, so that all restores in this home apply them; can be repeated
    #[arg(long, value_name = "CID|FILE")]
    add: Vec<SnapshotInput>,
    #[command(flatten)]
    keys: KeyOptions,
}

#[derive(Serialize)]
struct Listed {
    erasures: usize,
}

impl Args {
    pub(super) fn run(self, context: &Context, home: &Home) -> Result<(), Error> {
        let mut list = ErasureList::of_home(home)?.unwrap_or_default();
        if !self.add.is_empty() {
            context.log_entry.begin(home, Action::CONFIG)?;
            for input in &self.add {
                list.merge(read_list(context, input, &self.keys)?);
            }
            list = list.add_to(home)?;
            context
                .log_entry
                .add_detail("erasures", &list.count().to_string());
            context.log_entry.record_success()?;
        }
        if let Some(path) = &self.file {
            let mut file = match is_older_copy(path, &list) {
                true => OutputFile::replacing(path)?,
                false => OutputFile::create(path)?,
            };
            file.writer().write_all(list.encode().as_bytes())?;
            file.publish()?;
        }
        let erasures = list.count();
        context.ui.print_result(
            "erasures",
            &Listed { erasures },
            format!("erasures: {erasures}"),
        )
    }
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
