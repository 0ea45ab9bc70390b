//! `souverain get`: writes the encrypted files of a snapshot.

use operations::{
    Error,
    get::{self, Options},
};

use crate::context::Context;

/// Write the encrypted files of a snapshot, RECOVER.md and recover.sh to a directory
///
/// `ipfs get CID` writes the same files. `sh recover.sh IDENTITY_FILE OUT_DIR`, run in the directory, restores all data with
/// only `sh`, `age` and `zstd`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    options: Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        get::run(context, &self.options, &mut |folder| {
            context.ui.print_result("folder", folder, &folder.path)
        })
    }
}
