//! Options that settle the dialect of CSV files, and the report of what was detected.

use std::{ffi::OsString, path::PathBuf};

use connectors::csv::{self, judge_header};
use owners::detect::names_a_person;
use protocol::{dialect::Dialect, text::Encoding};
use tables::{
    csv::{CsvOptions, Doubt, Finding, Findings, HeaderVerdict, Separator},
    database::Database,
};

use crate::{
    Error, Session,
    settings::{InvalidOption, conflict, text},
    text::Printable,
};

#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[command(next_help_heading = "CSV files")]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct DialectOptions {
    /// Split values at this sign, such as ';' or tab [default: detected]
    #[arg(long, value_name = "SIGN")]
    #[serde(deserialize_with = "text::option")]
    pub separator: Option<Separator>,
    /// Read the text in this encoding, such as windows-1252 or macintosh [default: detected]
    #[arg(long, value_name = "NAME")]
    #[serde(deserialize_with = "text::option")]
    pub encoding: Option<Encoding>,
    /// Skip this many lines above the table; the snapshot keeps their text [default: detected]
    #[arg(long, value_name = "N")]
    pub skip_lines: Option<u64>,
    /// Take the first line as a row, and name the columns column_1, column_2, …
    #[arg(long)]
    pub no_header: bool,
    /// Take the first line as the names of the columns, even if it looks like data
    #[arg(long, conflicts_with = "no_header")]
    pub header: bool,
    /// Remove the spaces around values
    #[arg(long)]
    pub trim: bool,
    /// Leave out the rows that have no value
    #[arg(long)]
    pub skip_empty_rows: bool,
    /// Fill the end of rows that have too few values with NULL
    #[arg(long)]
    pub fill_short_rows: bool,
    #[arg(skip)]
    #[serde(skip)]
    pub findings: Findings,
}

/// Dialect in which a CSV file is read.
#[derive(Debug)]
#[non_exhaustive]
pub struct DetectedDialect {
    pub path: PathBuf,
    pub dialect: Dialect,
}

impl DialectOptions {
    pub(crate) fn check(&self) -> Result<(), InvalidOption> {
        conflict(("header", self.header), ("no-header", self.no_header))
    }

    pub(crate) fn options(&self) -> CsvOptions {
        CsvOptions {
            separator: self.separator,
            encoding: self.encoding,
            skip_lines: self.skip_lines,
            header: (self.header || self.no_header).then_some(self.header),
            trim: self.trim,
            skip_empty_rows: self.skip_empty_rows,
            fill_short_rows: self.fill_short_rows,
        }
    }

    /// Refuses options that would have no effect on the input of `anonymize`, for which `--header` also applies to a snapshot.
    pub(crate) fn check_input(&self, input: &OsString) -> Result<(), Error> {
        let only_header = CsvOptions {
            header: Some(true),
            ..CsvOptions::default()
        };
        match self.options() == only_header && !connectors::has_prefix(input) {
            true => Ok(()),
            false => self.check_sources(std::slice::from_ref(input)),
        }
    }

    /// Refuses options that would have no effect on these sources.
    pub(crate) fn check_sources(&self, sources: &[OsString]) -> Result<(), Error> {
        let is_csv = |source: &OsString| csv::is_source(source);
        if self.options() == CsvOptions::default() || sources.iter().any(is_csv) {
            return Ok(());
        }
        Err(Error::usage("cannot use options for CSV files: no source is one")
            .with_hint("write the file as `csv:FILE`; other files are exported unchanged, or read without options"))
    }

    /// Says how each file was read, and warns of doubts. They lose no data, so they do not fail a plan.
    pub(crate) fn report(
        &self,
        session: &Session,
        on_dialect: &mut dyn FnMut(&DetectedDialect) -> Result<(), Error>,
    ) -> Result<(), Error> {
        for (
            path,
            Finding {
                dialect, doubts, ..
            },
        ) in self.findings.all()
        {
            let shown = Printable(&path.display().to_string()).to_string();
            if dialect != Dialect::default() {
                on_dialect(&DetectedDialect { path, dialect })?;
            }
            for doubt in doubts {
                session.caution("dialect", format!("{shown}: {doubt}"))?;
            }
        }
        Ok(())
    }

    /// Refuses a file whose title may have become the names of its columns, because no rule masks names.
    pub(crate) fn require_real_header(&self, database: &dyn Database) -> Result<(), Error> {
        let doubts = self
            .findings
            .all()
            .into_values()
            .flat_map(|finding| finding.doubts);
        let tables = &database.description().tables;
        let has_sentence = (tables.iter().flat_map(|table| &table.columns))
            .any(|column| column.name.trim().contains(' '));
        for doubt in doubts {
            if let Doubt::Title { header, separator } = doubt
                && has_sentence
            {
                let name = Printable(&database.description().source.name);
                let skip = header - 1;
                return Err(Error::failed(format!(
                    "cannot mask {name}: the first line looks like a title, and would stay in clear as the names of the columns"
                ))
                .with_hint(format!(
                    "pass `--skip-lines {skip} --separator {separator}` if it is one, and otherwise `--skip-lines 0`"
                )));
            }
        }
        Ok(())
    }

    /// Refuses the table of a CSV file whose first row has become the names of its columns, unless the user passes `--header`.
    pub(crate) fn require_real_names(&self, database: &mut dyn Database) -> Result<(), Error> {
        if self.header {
            return Ok(());
        }
        let verdict = judge_header(database)?;
        let tables = &database.description().tables;
        let names: Vec<&str> = (tables.iter().flat_map(|table| &table.columns))
            .map(|column| column.name.as_str())
            .collect();
        let problem = match verdict {
            HeaderVerdict::Data => "the names of its columns look like data",
            HeaderVerdict::Unclear if names_a_person(&names) => "a column has the name of a person",
            HeaderVerdict::Unclear | HeaderVerdict::Names => return Ok(()),
        };
        let name = Printable(&database.description().source.name);
        Err(Error::failed(format!("cannot mask {name}: {problem}, and the copy would show that"))
            .with_hint("if the first line is a row, mask or export the file again with `--no-header`; otherwise pass `--header`"))
    }
}

/// Describes a dialect in one line, without the text of skipped lines.
pub fn describe_dialect(dialect: &Dialect) -> String {
    let separator =
        Separator::new(dialect.separator).map_or("?".to_owned(), |sign| sign.to_string());
    let mut parts = vec![
        format!("separator {separator}"),
        format!("encoding {}", Printable(&dialect.encoding)),
    ];
    let flags = [
        (dialect.cr, "lines end with CR"),
        (!dialect.header, "no header"),
        (dialect.trimmed, "spaces removed"),
    ];
    parts.extend(
        flags
            .iter()
            .filter(|(is_set, _)| *is_set)
            .map(|(_, text)| (*text).to_owned()),
    );
    for (count, noun, end) in [
        (
            dialect.skipped.len() as u64,
            "line",
            "skipped above the table",
        ),
        (dialect.empty_lines, "empty line", "left out"),
        (dialect.empty_rows, "empty row", "left out"),
        (dialect.empty_columns, "empty column", "left out"),
        (dialect.short_rows, "short row", "filled with NULL"),
    ] {
        match count {
            0 => {}
            1 => parts.push(format!("1 {noun} {end}")),
            _ => parts.push(format!("{count} {noun}s {end}")),
        }
    }
    parts.join(", ")
}
