//! Reads option files such as `~/.my.cnf`, as the stock clients do.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use system::Status;
use zeroize::Zeroizing;

use super::{Environment, expanded, parameters::Parameters};
use crate::{mysql::failure::Failure, roots};

const SYSTEM_FILES: [&str; 2] = ["/etc/my.cnf", "/etc/mysql/my.cnf"];
const GROUPS: [&str; 5] = [
    "client",
    "client-server",
    "client-mariadb",
    "mysqldump",
    "souverain",
];
const SIZE_MAX: usize = 1 << 20;
/// Maximum number of files, because they can include each other.
const FILES_MAX: usize = 200;

/// Meaningful line of a file.
pub(super) enum Line<'a> {
    Group(&'a str),
    Include(&'a str),
    IncludeDirectory(&'a str),
    /// Name, and value if it has one.
    Option(&'a str, Option<Zeroizing<String>>),
}

struct Reader {
    groups: Vec<String>,
    found: Parameters,
    files: usize,
}

/// Returns the settings in the files that apply to a URL. A later file overrides an earlier one.
pub(super) fn read(
    given: &Parameters,
    environment: Environment<'_>,
) -> Result<Parameters, Failure> {
    let mut groups = Vec::from_iter(
        GROUPS
            .into_iter()
            .chain(given.text("defaults-group"))
            .map(str::to_owned),
    );
    let suffix = given.text("defaults-group-suffix").map(str::to_owned);
    if let Some(suffix) = suffix.or_else(|| environment("MYSQL_GROUP_SUFFIX")) {
        groups.extend(GROUPS.map(|group| format!("{group}{suffix}")));
    }
    let mut reader = Reader {
        groups,
        found: Parameters::default(),
        files: 0,
    };
    let named = |name| given.text(name).map(|path| expanded(path, environment));
    let below = |variable, file| Some(Path::new(&environment(variable)?).join(file));
    let mut files = Vec::from_iter(named("defaults-file"));
    if files.is_empty() && given.switch("no-defaults")? != Some(true) {
        // The job of a tenant must not log in with the operator's passwords.
        let system = SYSTEM_FILES
            .iter()
            .filter(|_| !roots::is_limited())
            .map(PathBuf::from)
            // On Windows, `/etc` is not absolute, and any user can create it.
            .filter(|path| path.is_absolute());
        files.extend(
            system
                .chain(below("MYSQL_HOME", "my.cnf"))
                .filter(|path| is_readable(path)),
        );
        files.extend(named("defaults-extra-file"));
        files.extend(below("HOME", ".my.cnf").filter(|path| path.exists()));
    }
    files.iter().try_for_each(|path| reader.file(path))?;
    Ok(reader.found)
}

impl Reader {
    fn file(&mut self, path: &Path) -> Result<(), Failure> {
        let place = format!("cannot read the option file {}", path.display());
        let hint = "correct the file, or add no-defaults=1 to the parameters of the URL";
        let unusable = |cause: String| Failure::new(cause, hint).within(&place);
        self.files += 1;
        if self.files > FILES_MAX {
            return Err(unusable("the files include each other".to_owned()));
        }
        let text = content(path).map_err(|error| unusable(error.to_string()))?;
        let (mut own, mut is_wanted) = (Parameters::default(), None);
        for (number, line) in lines(&text) {
            match (line, is_wanted) {
                (Line::Group(name), _) => {
                    is_wanted = Some(self.groups.iter().any(|g| g.eq_ignore_ascii_case(name)));
                }
                (Line::Include(other), _) => self.include(&mut own, vec![other.into()])?,
                (Line::IncludeDirectory(directory), _) => {
                    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
                    let paths = entries.map(|entry| entry.path());
                    let paths = paths.filter(|path| path.extension() == Some("cnf".as_ref()));
                    self.include(&mut own, paths.collect())?;
                }
                (Line::Option(..), None) => {
                    return Err(unusable(format!(
                        "line {number} comes before a group such as [client]"
                    )));
                }
                // Without a value, the stock client asks for the password.
                (Line::Option("password", None), _) | (_, Some(false)) => {}
                (Line::Option(name, value), _) => {
                    let name = name.strip_prefix("loose-").unwrap_or(name);
                    own.set(name, &value.unwrap_or_default())
                        .map_err(|f| f.within(&place))?;
                }
            }
        }
        self.include(&mut own, Vec::new())
    }

    /// Takes the settings of the current file so far, and then those of other files.
    fn include(&mut self, own: &mut Parameters, mut paths: Vec<PathBuf>) -> Result<(), Failure> {
        own.settle();
        self.found.values.append(&mut own.values);
        paths.retain(|path| is_readable(path));
        paths.sort();
        paths.iter().try_for_each(|path| self.file(path))
    }
}

/// Iterates over the lines that are no comments, with their numbers.
pub(super) fn lines(text: &str) -> impl Iterator<Item = (usize, Line<'_>)> {
    let lines = (1..).zip(text.lines().map(protocol::text::trim));
    let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with(['#', ';']));
    lines.map(|(number, line)| (number, parse_line(line)))
}

fn parse_line(line: &str) -> Line<'_> {
    if let Some((name, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Line::Group(name.trim())
    } else if let Some(path) = line.strip_prefix("!includedir") {
        Line::IncludeDirectory(path.trim())
    } else if let Some(path) = line.strip_prefix("!include") {
        Line::Include(path.trim())
    } else {
        let line = without_comment(line);
        match line.split_once('=') {
            Some((name, value)) => Line::Option(name.trim(), Some(unquoted(value.trim()))),
            None => Line::Option(line.trim(), None),
        }
    }
}

fn without_comment(line: &str) -> &str {
    let (mut quote, mut is_escaped) = (None, false);
    for (at, letter) in line.char_indices() {
        match (letter, quote) {
            ('#', None) => return &line[..at],
            ('\'' | '"', None) => quote = Some(letter),
            _ if quote == Some(letter) && !is_escaped => quote = None,
            _ => {}
        }
        is_escaped = letter == '\\' && !is_escaped;
    }
    line
}

fn unquoted(value: &str) -> Zeroizing<String> {
    let inside = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
    let mut letters = inside('"').or(inside('\'')).unwrap_or(value).chars();
    let mut text = Zeroizing::new(String::with_capacity(value.len()));
    while let Some(letter) = letters.next() {
        match (letter == '\\').then(|| letters.next()).flatten() {
            None => text.push(letter),
            Some('n') => text.push('\n'),
            Some('r') => text.push('\r'),
            Some('t') => text.push('\t'),
            Some('b') => text.push('\x08'),
            Some('s') => text.push(' '),
            Some(plain @ ('\\' | '"' | '\'')) => text.push(plain),
            Some(other) => text.extend([letter, other]),
        }
    }
    text
}

fn is_readable(path: &Path) -> bool {
    path.is_file() && fs::File::open(path).is_ok()
}

fn content(path: &Path) -> io::Result<Zeroizing<String>> {
    let metadata = fs::metadata(path)?;
    match metadata.is_file() {
        false => Err(io::Error::other("it is not a regular file")),
        true if Status::from(&metadata).mode & 0o002 != 0 => Err(io::Error::other(
            "every user can change it; set its mode to 0600",
        )),
        true => protocol::text::read(fs::File::open(path)?, SIZE_MAX),
    }
}
