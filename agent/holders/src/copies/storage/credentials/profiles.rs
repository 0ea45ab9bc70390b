//! Parses the files `~/.aws/config` and `~/.aws/credentials`.

use std::collections::BTreeMap;

use secrecy::{ExposeSecret, SecretString};

/// Settings of a section. One that is indented below another has both names, such as `s3.endpoint_url`.
type Section = BTreeMap<String, SecretString>;

/// Sections of a file, by their headings.
#[derive(Debug, Default)]
pub struct Profiles(BTreeMap<String, Section>);

impl Profiles {
    /// Parses a file. Errors never contain its content.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut sections: BTreeMap<String, Section> = BTreeMap::new();
        let mut heading = None;
        // Name and indentation of the last setting that was not below another one.
        let mut outer: Option<(String, usize)> = None;
        for (whole, number) in text.lines().zip(1..) {
            let line = without_comment(whole).trim();
            if line.is_empty() {
                continue;
            }
            if let Some(rest) = line.strip_prefix('[') {
                let unclosed = || format!("line {number} has no closing bracket");
                let words = rest.split_once(']').ok_or_else(unclosed)?.0;
                let words = Vec::from_iter(words.split_whitespace())
                    .join(" ")
                    .replace('"', "");
                sections.entry(words.clone()).or_default();
                (heading, outer) = (Some(words), None);
                continue;
            }
            let indentation = whole.len() - whole.trim_start().len();
            let parent = outer.as_ref().filter(|(_, outer)| indentation > *outer);
            let (name, value) = match (line.split_once('='), parent) {
                (Some((name, value)), _) => (name.trim().to_ascii_lowercase(), value.trim()),
                // A long value continues. None of the settings that are used here does.
                (None, Some(_)) => continue,
                (None, None) => return Err(format!("line {number} is not NAME = VALUE")),
            };
            let name = match parent {
                Some((parent, _)) => format!("{parent}.{name}"),
                None => outer.insert((name, indentation)).0.clone(),
            };
            let heading = heading.clone();
            let heading = heading.ok_or_else(|| format!("line {number} is in no [section]"))?;
            let section = sections.entry(heading).or_default();
            section.insert(name, unquoted(value).into());
        }
        Ok(Self(sections))
    }

    #[must_use]
    pub fn has(&self, heading: &str) -> bool {
        self.0.contains_key(heading)
    }

    /// Returns a setting unless it is empty.
    #[must_use]
    pub fn get(&self, heading: &str, name: &str) -> Option<&str> {
        let value = self.0.get(heading)?.get(name)?.expose_secret();
        Some(value).filter(|value| !value.is_empty())
    }
}

fn unquoted(value: &str) -> &str {
    let inside = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
    inside('"').or_else(|| inside('\'')).unwrap_or(value)
}

/// A comment begins with `#` or `;`, at the start of a line or after a space.
fn without_comment(line: &str) -> &str {
    let begins_word = |at: &usize| {
        line[..*at]
            .chars()
            .next_back()
            .is_none_or(char::is_whitespace)
    };
    let value = line
        .split_once('=')
        .map_or("", |(_, value)| value.trim_start());
    let quote = value.chars().next().filter(|c| matches!(c, '"' | '\''));
    let quoted_len = quote.and_then(|quote| value[1..].find(quote));
    let start = line.len() - value.len();
    let is_quoted = |at: &usize| quoted_len.is_some_and(|len| (start..=start + len).contains(at));
    let marks = line.match_indices(['#', ';']).map(|(at, _)| at);
    &line[..marks
        .filter(|at| !is_quoted(at))
        .find(begins_word)
        .unwrap_or(line.len())]
}
