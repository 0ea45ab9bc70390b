//! `--format`: plain format of tables.

use snapshot::target::TableFormat;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
#[non_exhaustive]
pub enum Format {
    /// Comma-separated values, with the names of the columns in the first line
    Csv,
    /// JSON Lines: an object per line
    Jsonl,
    /// An array of objects
    Json,
    /// A workbook for spreadsheets: a sheet for each table, typed cells, and no formulas
    Xlsx,
    /// Apache Parquet: typed and compressed columns, with exact decimals and times
    Parquet,
}

impl From<Format> for TableFormat {
    fn from(format: Format) -> Self {
        match format {
            Format::Csv => Self::Csv,
            Format::Jsonl => Self::Jsonl,
            Format::Json => Self::Json,
            Format::Xlsx => Self::Xlsx,
            Format::Parquet => Self::Parquet,
        }
    }
}
