//! Options that choose a part of the sources to export.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    fs,
    io::{self, Read},
    path::{Path, PathBuf},
};

use connectors::{
    files::selection::{FileRules, PathList, Patterns, is_windows_path, slip},
    has_prefix,
};
use holders::copies::{Address, Settings};
use protocol::{size, text};
use snapshot::home::Home;
use tables::pattern::{TablePattern, TableRules};

use crate::{
    Error, Session,
    settings::text::{list, option_with},
    text::Printable,
};

const WINDOWS_PATH: &str =
    "it looks like a Windows path; write it with `/`, relative to the source";

/// Options that choose a part of the sources to export.
#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[command(next_help_heading = "Selection")]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Selection {
    /// Leave out files that match this pattern, as in .gitignore, or a path that begins with the source; can be repeated
    #[arg(long, value_name = "PATTERN")]
    pub exclude: Vec<String>,
    /// Leave out files that match the patterns in this file, one per line; can be repeated
    #[arg(long, value_name = "FILE")]
    pub exclude_from: Vec<PathBuf>,
    /// Leave out the content of directories that a CACHEDIR.TAG file marks as caches
    #[arg(long)]
    pub exclude_caches: bool,
    /// Leave out files above this size, such as 100M or 2G
    #[arg(long, value_name = "SIZE", value_parser = size::parse)]
    #[serde(deserialize_with = "read_size")]
    pub exclude_larger_than: Option<u64>,
    /// Leave out other file systems that are mounted below the source
    #[arg(long)]
    pub one_file_system: bool,
    /// Export only the paths in this file (- for standard input), one per line and relative to the source, with everything below them
    #[arg(long, value_name = "FILE", conflicts_with = "any_tenant")]
    pub files_from: Option<PathBuf>,
    /// Export only the rows of tables that match this pattern, such as orders or log_*; can be repeated
    #[arg(long = "table", value_name = "PATTERN", conflicts_with = "any_tenant")]
    #[serde(deserialize_with = "list", rename = "table")]
    pub tables: Vec<TablePattern>,
    /// Leave out the rows of tables that match this pattern; can be repeated
    #[arg(long = "exclude-table", value_name = "PATTERN")]
    #[serde(deserialize_with = "list", rename = "exclude-table")]
    pub exclude_tables: Vec<TablePattern>,
}

impl Selection {
    /// Refuses options that would have no effect on these sources.
    pub(crate) fn check(&self, sources: &[OsString]) -> Result<(), Error> {
        let chooses_tables = !self.tables.is_empty() || !self.exclude_tables.is_empty();
        if chooses_tables && !sources.iter().any(|source| has_prefix(source)) {
            return Err(
                Error::usage("cannot choose tables: no source is a database")
                    .with_hint("write a SQLite database as `sqlite:PATH`"),
            );
        }
        if self.chooses_files() && sources.iter().all(|source| has_prefix(source)) {
            return Err(
                Error::usage("cannot choose files: no source is a directory")
                    .with_hint("`--table` and `--exclude-table` choose tables"),
            );
        }
        if self.files_from.is_some() && sources.len() > 1 {
            return Err(
                Error::usage("cannot use `--files-from` with several sources")
                    .with_hint("export them one by one: the paths are relative to the source"),
            );
        }
        Ok(())
    }

    fn chooses_files(&self) -> bool {
        !self.exclude.is_empty()
            || !self.exclude_from.is_empty()
            || self.exclude_caches
            || self.exclude_larger_than.is_some()
            || self.one_file_system
            || self.files_from.is_some()
    }

    /// Returns the rules for files, and reads the files that contain some. The rules leave out the copies of `home`.
    pub(crate) fn files(&self, home: Option<&Home>) -> Result<FileRules, Error> {
        let mut patterns = Vec::new();
        for path in &self.exclude_from {
            patterns.extend(read_patterns(path)?);
        }
        patterns.extend(self.exclude.iter().cloned());
        check_memory(&patterns)?;
        let exclude = Patterns::new(patterns).map_err(|cause| {
            let error = Error::usage(&cause).with_cause(&cause);
            match is_windows_path(&cause.pattern) {
                true => error.with_hint(WINDOWS_PATH),
                false => error,
            }
        })?;
        let list = self.files_from.as_deref().map(read_list).transpose()?;
        Ok(FileRules {
            exclude,
            exclude_caches: self.exclude_caches,
            exclude_larger_than: self.exclude_larger_than,
            one_file_system: self.one_file_system,
            only: list.map(|list| PathList::parse(&list)),
            holders: home.map(holder_folders).unwrap_or_default(),
        })
    }

    /// Warns about each `--exclude` that had no effect on the export, and about such lines of `--exclude-from` with a Windows path.
    pub(crate) fn warn_of_unused(
        &self,
        session: &Session,
        patterns: &Patterns,
    ) -> Result<(), Error> {
        for pattern in patterns.unused() {
            let reason = slip(&pattern).or(is_windows_path(&pattern).then_some(WINDOWS_PATH));
            let cause = reason.map_or(String::new(), |reason| format!(": {reason}"));
            let shown = Printable(&pattern);
            if self.exclude.contains(&pattern) {
                session.warn(
                    "unused-pattern",
                    format!("`--exclude {shown}` matched nothing{cause}"),
                )?;
            } else if reason.is_some() {
                let line = format!("the line `{shown}` of `--exclude-from`");
                session.caution("unused-pattern", format!("{line} matched nothing{cause}"))?;
            }
        }
        Ok(())
    }

    pub(crate) fn tables(&self) -> TableRules {
        TableRules {
            only: self.tables.clone(),
            without: self.exclude_tables.clone(),
        }
    }
}

fn read_size<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    option_with(from, size::parse)
}

/// Returns the folders in which directories hold the copies of a home. Damaged settings must not stop an export.
fn holder_folders(home: &Home) -> Vec<PathBuf> {
    let folder = |name| {
        let holder = Settings::find(home.path(), &name).ok()?;
        let Address::Directory(directory) = holder.address else {
            return None;
        };
        let folder = holder.options.folder;
        Some(directory.join(folder.unwrap_or_else(|| home.peer_id().to_string())))
    };
    let names = Settings::names(home.path()).unwrap_or_default();
    names.into_iter().filter_map(folder).collect()
}

fn read_patterns(path: &Path) -> Result<Vec<String>, Error> {
    // The class in `Icon[CR]`, a pattern for macOS, is no line end. No path contains a zero.
    const CLASS: [&str; 2] = ["[\r]", "[\0]"];
    let mut bytes = read(path)?;
    if let Ok(text) = std::str::from_utf8(&bytes) {
        bytes = text.replace(CLASS[0], CLASS[1]).into();
    }
    let text = text::decode(&bytes).map_err(|cause| Error::cannot_read(path, &cause.into()))?;
    let lines = text.lines().map(|line| line.replace(CLASS[1], CLASS[0]));
    Ok(lines.collect())
}

/// Reads a file, or standard input for `-`.
fn read_list(path: &Path) -> Result<Vec<u8>, Error> {
    if path != Path::new("-") {
        return read(path);
    }
    let mut list = Vec::new();
    io::stdin().read_to_end(&mut list)?;
    Ok(list)
}

/// Refuses more patterns than the memory of the process can hold.
fn check_memory(patterns: &[String]) -> Result<(), Error> {
    use tables::rows::memory;
    /// Memory in bytes for a pattern with a wildcard, which becomes a regular expression, and for another one.
    const SIZES: (u64, u64) = (32 << 10, 4 << 10);
    let size = |pattern: &String| match pattern.contains(['*', '?', '[']) {
        true => SIZES.0,
        false => SIZES.1,
    };
    memory::check(patterns.iter().map(size).sum()).map_err(|cause| {
        let count = patterns.len();
        Error::failed(format!("cannot use a list of {count} patterns: {cause}"))
            .with_hint(memory::HINT)
    })
}

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    fs::read(path).map_err(|cause| Error::cannot_read(path, &cause))
}

/// Formats the rules by which an export chose a part of a source, such as `only table a; without table b`. Returns `None` if
/// it exported everything.
pub fn describe(selection: &protocol::selection::Selection) -> Option<String> {
    let part = |word: &str, rules: &BTreeSet<String>| {
        let rules = rules.iter().map(String::as_str).collect::<Vec<_>>();
        // Patterns whose order matters are one rule, with a line for each.
        (!rules.is_empty()).then(|| format!("{word} {}", rules.join(", ").replace('\n', ", ")))
    };
    let parts = [
        part("only", &selection.only),
        part("without", &selection.without),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}
