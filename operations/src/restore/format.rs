//! `--format`: plain format of tables.

use snapshot::target::TableFormat;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum FormatArg {
    /// Comma-separated values, with the names of the columns in the first line
    Csv,
    /// JSON Lines: an object per line
    Jsonl,
    /// An array of objects
    Json,
    /// A workbook for spreadsheets: a sheet for each table, typed cells, and no formulas
    Xlsx,
}

impl From<FormatArg> for TableFormat {
    fn from(format: FormatArg) -> Self {
        match format {
            FormatArg::Csv => Self::Csv,
            FormatArg::Jsonl => Self::Jsonl,
            FormatArg::Json => Self::Json,
            FormatArg::Xlsx => Self::Xlsx,
        }
    }
}
