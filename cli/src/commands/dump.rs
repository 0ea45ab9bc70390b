//! `souverain dump`: writes one file or table to standard output.

use operations::{Error, dump};

use super::import::standard_output;
use crate::context::Context;

/// Write one file or table of a snapshot to standard output
///
/// Without --format, a table is written as SQL, which the program of the database can load into an existing table: INSERT
/// statements for sqlite3, or COPY for psql. With --format xlsx and no table, all tables of a source become one workbook.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain dump latest uploads/42/contract.txt | less\n  \
    souverain dump latest~3 public.orders | psql shop\n  \
    souverain dump latest public.orders --format csv > orders.csv\n  \
    souverain dump latest --format xlsx > shop.xlsx")]
pub(crate) struct Args {
    #[command(flatten)]
    options: dump::Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        dump::run(context, &self.options, &|is_binary| {
            standard_output(context, is_binary)
        })
    }
}
