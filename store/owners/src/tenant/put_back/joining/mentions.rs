//! Finds the values of a joining tenant that can lead to files, although no pattern describes them.

use std::{collections::HashMap, iter};

use tables::values::TypeKind;

use super::{inserted, patterns::Pattern};
use crate::{
    PrivacyError,
    path_field::{decode_url, is_url, texts},
    tenant::{
        files::sample::suggests_paths,
        put_back::{layout::Layout, new_values::Moving, refuse_any},
    },
};

/// Maximum length of a text that counts as a path, in bytes.
const PATH_LEN_MAX: usize = 4096;
/// Maximum number of names before a path in a text.
const DEPTH_MAX: usize = 16;
/// Minimum length in bytes of a word that does not equal the name of a file or folder by chance.
const WORD_LEN_MIN: usize = 16;
const SEPARATORS: [char; 2] = ['/', '\\'];
/// Characters around a path in HTML, Markdown, YAML, a query or a list.
const DELIMITERS: &str = "\"'`()[]{}<>,;:=&?#|\t\r\n";
/// Extensions of common uploads. Other words after a dot can be part of a host, or of the name of an event.
const EXTENSIONS: [&str; 32] = [
    "avif", "bak", "csv", "doc", "docx", "eml", "gif", "gz", "heic", "jpeg", "jpg", "json", "mov",
    "mp3", "mp4", "ods", "odt", "pdf", "pem", "png", "pptx", "sql", "svg", "tif", "tiff", "txt",
    "wav", "webp", "xls", "xlsx", "xml", "zip",
];
pub(super) const HINT: &str = "give each column with paths a pattern in the map, as in uploads = [\"/srv/media/{TABLE.COLUMN}\"]; \
    if the application finds no file through a column, pass `--not-a-path TABLE.COLUMN`: docs/move-tenant.md";

/// Texts without a pattern.
#[derive(Debug, Default)]
pub(super) struct Mentions {
    /// Labels such as `docs.note`.
    columns: Vec<String>,
    /// Position in `columns` for each path, which is in lower case.
    paths: HashMap<String, usize>,
    /// Position in `columns` for each number and each short value, which can equal a name by chance.
    words: HashMap<String, usize>,
    /// An example from each column that looks like one with paths.
    suspects: Vec<String>,
}

impl Mentions {
    /// Reads all columns but the `exempt` ones. `folders` has the last names of the folders with uploads.
    pub(super) fn collect(
        layout: &Layout,
        patterns: &[Pattern<'_>],
        folders: &[&str],
        exempt: &[String],
        rows: &[Vec<Moving>],
    ) -> Self {
        let mut found = Self::default();
        for (at, group) in layout.groups.iter().enumerate() {
            for column in 0..group.known {
                let name = &group.columns[column];
                let domain = &group.domains[column];
                let label = format!("{}.{name}", group.name);
                if is_assigned(layout, at, column)
                    || exempt.iter().any(|given| is_named_by(&label, given))
                {
                    continue;
                }
                let own = patterns
                    .iter()
                    .filter(|one| one.group == Some(at))
                    .flat_map(|one| one.new.fields.iter().zip(&one.columns));
                let fields = Vec::from_iter(
                    own.filter(|(_, own)| **own == column)
                        .map(|(field, _)| field),
                );
                let is_named = suggests_paths(name)
                    && matches!(
                        domain.kind,
                        TypeKind::Text { .. } | TypeKind::Json | TypeKind::Array(_)
                    );
                let mut example = None;
                for row in inserted(&rows[at]) {
                    let Some(value) = layout.value(&row.new.record, column) else {
                        continue;
                    };
                    // A placeholder is not the tenant's choice.
                    let is_chosen = layout
                        .value(&row.old, column)
                        .is_some_and(|old| old.text == value.text);
                    if value.text.starts_with(['[', '{']) {
                        for number in pieces(&value.text).filter(|piece| is_number(piece)) {
                            found.add_word(number);
                        }
                    }
                    for (key, text) in texts(&value.text) {
                        if text.is_empty()
                            || fields
                                .iter()
                                .any(|field| field.describes(key.as_deref(), &text))
                        {
                            continue;
                        }
                        let spellings =
                            [&text, &decode_url(&text)].map(|one| one.trim().to_lowercase());
                        found.add_word(&spellings[0]);
                        if domain.is_number() {
                            continue;
                        }
                        if example.is_none()
                            && text.len() <= PATH_LEN_MAX
                            && !is_url(&text)
                            && (key.as_deref().map_or(is_named && is_chosen, suggests_paths)
                                || spellings.iter().any(|one| looks_like_path(one)))
                        {
                            example = Some(format!("{label} names {text:?}"));
                        }
                        for piece in pieces(&spellings[0]) {
                            for spelling in [piece, &decode_url(piece).to_lowercase()] {
                                found.add_paths(spelling, folders);
                            }
                        }
                    }
                }
                found.suspects.extend(example);
                found.columns.push(label);
            }
        }
        found
    }

    fn add_word(&mut self, word: &str) {
        if (1..WORD_LEN_MIN).contains(&word.len()) || is_number(word) {
            self.words
                .entry(unpadded(word).to_owned())
                .or_insert(self.columns.len());
        }
    }

    fn add_paths(&mut self, text: &str, folders: &[&str]) {
        for path in endings(text, folders) {
            self.paths.entry(path).or_insert(self.columns.len());
        }
    }

    /// Returns a column with a short value that equals a name, in lower case.
    pub(super) fn column_with_word(&self, name: &str) -> Option<&str> {
        Some(&self.columns[*self.words.get(unpadded(name))?])
    }

    /// Returns a column with a name of this path, with a name before its extension, or with a word or a number in that.
    pub(super) fn column_with_any_word(&self, path: &str) -> Option<&str> {
        let stems = path
            .split('/')
            .map(|name| name.rsplit_once('.').map_or(name, |(stem, _)| stem));
        let words = stems
            .clone()
            .flat_map(|stem| stem.split(|one: char| !one.is_alphanumeric()));
        let numbers = words
            .clone()
            .map(|word| word.trim_matches(char::is_alphabetic));
        stems.chain(words).chain(numbers).find_map(|word| {
            self.column_with(word)
                .or_else(|| self.column_with_word(word))
        })
    }

    /// Fails even if no known folder has the file, because the map can lack a folder, and the file can come later.
    pub(super) fn refuse_suspects(&self) -> Result<(), PrivacyError> {
        refuse_any(
            "values without a pattern look like paths, and could lead to the files of others",
            &self.suspects,
            HINT,
        )
    }

    /// Returns a column with this path, which is in lower case.
    pub(super) fn column_with(&self, path: &str) -> Option<&str> {
        Some(&self.columns[*self.paths.get(path)?])
    }

    /// Returns a column with consecutive names of this path, because the application can add the others.
    pub(super) fn column_with_part(&self, path: &str) -> Option<&str> {
        // Inside a longer text, a path with spaces falls apart at them.
        let starts = iter::once(path).chain(
            path.split(' ')
                .filter(|part| part.contains('/') && *part != path),
        );
        let tails = starts
            .flat_map(|start| iter::successors(Some(start), |rest| Some(rest.split_once('/')?.1)));
        tails
            .flat_map(|tail| iter::successors(Some(tail), |rest| Some(rest.rsplit_once('/')?.0)))
            .find_map(|part| self.column_with(part))
    }
}

/// Returns true for a key or a reference whose numbers the move chooses, and not the tenant.
fn is_assigned(layout: &Layout, at: usize, column: usize) -> bool {
    let group = &layout.groups[at];
    let mut children = layout.links.iter().map(|link| &link.child);
    group.domains[column].is_number()
        && (group.key == [column]
            || children.any(|end| end.group == at && end.columns.contains(&column)))
}

/// Returns true if a value of `--not-a-path`, which can end in `*`, names a column.
fn is_named_by(label: &str, given: &str) -> bool {
    given
        .strip_suffix('*')
        .map_or(label == given, |start| label.starts_with(start))
}

pub(super) fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Removes the zeros with which an application can pad a number.
fn unpadded(word: &str) -> &str {
    match word.trim_start_matches('0') {
        "" => word,
        rest => rest,
    }
}

/// Returns a text, and each part of it that can be a path.
fn pieces(text: &str) -> impl Iterator<Item = &str> {
    let delimited = text.split(|one| DELIMITERS.contains(one));
    let words = delimited.clone().flat_map(str::split_whitespace);
    let quoted = text.split(['"', '\'', '\n']);
    let parts = quoted
        .chain(delimited)
        .chain(words)
        .map(|part| part.trim().trim_end_matches(['.', '!']));
    iter::once(text)
        .chain(parts.filter(move |part| *part != text))
        .filter(|piece| piece.len() <= PATH_LEN_MAX)
}

fn looks_like_path(text: &str) -> bool {
    text.split(SEPARATORS).any(|name| name == "..")
        || pieces(text).any(|piece| piece.starts_with("../"))
        || text
            .trim_end_matches(['/', '.'])
            .rsplit_once('.')
            .is_some_and(|(_, end)| EXTENSIONS.contains(&end))
}

/// Returns the paths with which a text ends. The last of several names counts alone only after that of a folder.
fn endings(text: &str, folders: &[&str]) -> Vec<String> {
    if text.len() < WORD_LEN_MIN && !text.contains(SEPARATORS) && !text.contains('.') {
        return Vec::new();
    }
    let mut names = Vec::new();
    for name in text.split(SEPARATORS) {
        match name {
            "" | "." => {}
            ".." => names.truncate(names.len().saturating_sub(1)),
            _ => names.push(name),
        }
    }
    let is_folder = |name: &str| folders.iter().any(|folder| folder.to_lowercase() == name);
    let starts = (0..names.len().min(DEPTH_MAX))
        .filter(|&at| at + 1 < names.len() || at == 0 || is_folder(names[at - 1]));
    starts.map(|at| names[at..].join("/")).collect()
}
