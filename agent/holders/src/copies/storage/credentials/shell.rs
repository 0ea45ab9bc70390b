//! Reads lines of the form `NAME=VALUE` as a shell does, but runs nothing.
//!
//! Such files are also written for Docker, or by pasting a secret. So a value that makes no sense in a shell counts as it stands.

use std::collections::BTreeMap;

use protocol::text;
use secrecy::{ExposeSecret, SecretString};
use zeroize::Zeroizing;

use crate::copies::Environment;

/// Words that can stand before an assignment.
const KEYWORDS: [&str; 4] = ["export", "readonly", "declare", "-x"];
/// Maximum length of a value in bytes. References to variables can double it in each line.
const VALUE_LEN_MAX: usize = 1 << 20;
/// Maximum length of a file with its references replaced, in bytes.
const TOTAL_LEN_MAX: usize = 4 * VALUE_LEN_MAX;

/// Variables of a file. Errors and doubts never contain a part of it.
#[derive(Debug, Default)]
pub struct Assignments {
    values: BTreeMap<String, SecretString>,
    total_len: usize,
    /// Warnings about values that a shell would read in another way.
    pub doubts: Vec<String>,
}

/// A value up to its end.
struct Word<'a> {
    value: Zeroizing<String>,
    rest: &'a str,
    /// Character that was kept, although a shell would not keep it.
    kept: Option<&'static str>,
    /// Characters that were dropped as in a shell, although they can be a part of a pasted secret.
    lost: Option<&'static str>,
    /// True if only a running shell knows the value.
    is_expanded: bool,
}

impl Assignments {
    /// Parses a file. Names are in any letter case, and can have spaces around their `=`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut found = Self::default();
        let (mut rest, mut number) = (text, 1);
        while !rest.is_empty() {
            let after = found.statement(rest, number)?;
            number += rest[..rest.len() - after.len()].matches('\n').count();
            rest = after;
        }
        Ok(found)
    }

    #[must_use]
    pub fn environment(&self) -> Environment {
        Environment::new(self.values.clone())
    }

    /// Reads an assignment, or a line without one. Returns the text after it.
    fn statement<'a>(&mut self, text: &'a str, number: usize) -> Result<&'a str, String> {
        let (line, next_line) = text.split_once('\n').unwrap_or((text, ""));
        let code = text::trim(line);
        if code.is_empty() || code.starts_with('#') || is_harmless_command(code) {
            return Ok(next_line);
        }
        let malformed = || format!("line {number} is not NAME=VALUE");
        let (head, _) = line.split_once('=').ok_or_else(malformed)?;
        let words = text::trim(head).split_whitespace();
        let words = Vec::from_iter(words.skip_while(|word| KEYWORDS.contains(word)));
        let name = words.join(" ").to_ascii_uppercase();
        if !is_name(&name) {
            // `set NAME=…` and `$env:NAME=…` are for the shells of Windows.
            return match name
                .rsplit([' ', ':', '"'])
                .next()
                .is_some_and(Environment::uses)
            {
                true if name.starts_with("SET ") || name.starts_with("$ENV:") => Err(format!(
                    "{}: remove `set` or `$env:`, which are for the shells of Windows",
                    malformed()
                )),
                true => Err(malformed()),
                false => Ok(next_line),
            };
        }
        let word = self.value(&text[head.len() + 1..]);
        self.total_len += word.value.len();
        if word.value.len() > VALUE_LEN_MAX || self.total_len > TOTAL_LEN_MAX {
            return Err(format!("line {number} has too long a value"));
        }
        if word.is_expanded && Environment::uses(&name) {
            return Err(format!(
                "line {number} has `$` or a backtick, which only a shell can expand: write the value itself, in single quotes"
            ));
        }
        let quotes = match word.value.contains('\'') || word.lost == Some("quotes") {
            true => "double quotes, with a backslash before each `$`, `\"`, backslash and backtick",
            false => "single quotes",
        };
        if let Some(kept) = word.kept.filter(|_| Environment::uses(&name)) {
            self.doubts.push(format!(
                "line {number}: the value keeps its {kept}, unlike in a shell; if that is right, put it in {quotes}"
            ));
        }
        if let Some(lost) = word.lost.filter(|_| Environment::uses(&name)) {
            self.doubts.push(format!(
                "line {number}: the value loses its {lost}, as in a shell; write the exact value in {quotes}"
            ));
        }
        match word.is_expanded {
            true => self.values.remove(&name),
            false => self.values.insert(name, word.value.as_str().into()),
        };
        Ok(word.rest)
    }

    /// Reads what follows `=`.
    fn value<'a>(&self, after: &'a str) -> Word<'a> {
        let text = after.trim_start_matches(is_blank);
        let (line, next_line) = text.split_once('\n').unwrap_or((text, ""));
        let verbatim = |value: &str, kept| Word {
            value: Zeroizing::new(value.trim().trim_matches(['"', '\'']).to_owned()),
            rest: next_line,
            kept,
            lost: None,
            is_expanded: false,
        };
        if text.starts_with('#') && text.len() < after.len() {
            return verbatim("", None);
        }
        // The key of a service account of Google is JSON.
        let json = line.strip_prefix('"').unwrap_or(line).strip_prefix('{');
        if json.is_some_and(|json| json.trim_start().starts_with('"')) {
            return verbatim(
                &line[..line.rfind('}').map_or(line.len(), |end| end + 1)],
                None,
            );
        }
        match self.word(text) {
            Some(word) if word.is_expanded => Word {
                rest: next_line,
                ..word
            },
            Some(word) => match next_statement(word.rest) {
                Some(rest) => Word {
                    rest,
                    lost: word.loss(text),
                    ..word
                },
                None => verbatim(without_comment(line), Some("spaces")),
            },
            None => verbatim(without_comment(line), Some("unpaired quote")),
        }
    }

    /// Reads up to white space outside of quotes. Returns `None` if a quote is not closed.
    fn word<'a>(&self, text: &'a str) -> Option<Word<'a>> {
        let line_len = text.find('\n').unwrap_or(text.len());
        let mut word = Word {
            value: Zeroizing::new(String::with_capacity(line_len)),
            rest: text,
            kept: text.starts_with("~/").then_some("`~`"),
            lost: None,
            is_expanded: false,
        };
        let mut quote = None;
        while let Some(c) = word.rest.chars().next() {
            let after = &word.rest[c.len_utf8()..];
            let ends = |rest: &str| rest.chars().next().is_none_or(char::is_whitespace);
            let is_end = quote.is_none() && (c.is_whitespace() || (c == ';' && ends(after)));
            if is_end || word.value.len() > VALUE_LEN_MAX {
                break;
            }
            word.rest = after;
            match (c, quote) {
                _ if quote == Some(c) => quote = None,
                // A quote inside a pasted secret must not swallow the next lines.
                ('\n', _) if !text.starts_with(['"', '\'']) => return None,
                (_, Some('\'')) => word.value.push(c),
                ('"' | '\'', None) => quote = Some(c),
                ('\\', _) => word.escape(quote.is_some()),
                ('$', _) => word.expand(&self.values),
                ('`', _) => {
                    word.is_expanded |= word.value.is_empty();
                    word.keep('`', "backtick");
                }
                _ => word.value.push(c),
            }
        }
        (quote.is_none() || word.is_expanded || word.value.len() > VALUE_LEN_MAX).then_some(word)
    }
}

impl Word<'_> {
    /// Names what a value without quotes around it has lost. `text` begins with the value as it was written.
    fn loss(&self, text: &str) -> Option<&'static str> {
        let written = &text[..text.len() - self.rest.len()];
        if written.starts_with(['"', '\'']) || written.contains('\n') {
            return None;
        }
        let has_lost = |c: char| written.matches(c).count() > self.value.matches(c).count();
        let after = self.rest.lines().next().unwrap_or_default();
        if has_lost('\'') || has_lost('"') {
            Some("quotes")
        } else if has_lost('\\') {
            Some("backslash")
        } else {
            (without_comment(after).trim_end() == ";").then_some("last `;`")
        }
    }

    fn keep(&mut self, c: char, name: &'static str) {
        self.value.push(c);
        self.kept = Some(name);
    }

    /// Reads what follows a backslash.
    fn escape(&mut self, is_quoted: bool) {
        match self.rest.chars().next() {
            Some('\n') => self.rest = &self.rest[1..],
            Some(c) if is_quoted && !"$`\"\\".contains(c) => self.value.push('\\'),
            Some(c) if !c.is_alphanumeric() => {
                self.value.push(c);
                self.rest = &self.rest[c.len_utf8()..];
            }
            // Nobody escapes a letter for a shell.
            _ => self.keep('\\', "backslash"),
        }
    }

    /// Reads what follows `$`. Only the variables that the file has set are known.
    fn expand(&mut self, known: &BTreeMap<String, SecretString>) {
        let braced = self.rest.strip_prefix('{');
        let start = braced.unwrap_or(self.rest);
        let (name, after) = start.split_at(start.find(|c| !is_in_name(c)).unwrap_or(start.len()));
        let after = braced.map_or(Some(after), |_| after.strip_prefix('}'));
        if let Some((value, after)) = known.get(name).zip(after) {
            self.value.push_str(value.expose_secret());
            self.rest = after;
            return;
        }
        // Passwords contain `$` too, but hardly begin like a reference.
        let is_variable = is_name(name) && name == name.to_ascii_uppercase();
        let is_reference = is_variable || self.rest.starts_with(['(', '{', '\'']);
        self.is_expanded |= (is_reference && self.value.is_empty())
            || (is_variable && braced.is_some() && after.is_some());
        match self.rest.chars().next() {
            Some(c) if !c.is_whitespace() && c != '"' => self.keep('$', "`$`"),
            _ => self.value.push('$'),
        }
    }
}

/// Returns the text after a value, unless further words on its line are neither a comment nor a statement.
fn next_statement(rest: &str) -> Option<&str> {
    let rest = rest.trim_start_matches(is_blank);
    let rest = rest.strip_prefix(';').unwrap_or(rest);
    let rest = rest.trim_start_matches(is_blank);
    let first = rest.split(char::is_whitespace).next().unwrap_or_default();
    let is_statement = first.is_empty()
        || first.starts_with('#')
        || KEYWORDS.contains(&first)
        || first.split_once('=').is_some_and(|(name, _)| is_name(name));
    is_statement.then_some(rest)
}

/// Returns true for `export NAME` and `set -a`, which change no value.
fn is_harmless_command(line: &str) -> bool {
    let mut words = without_comment(line).split_whitespace();
    match words.next() {
        Some("export") => words.all(is_name),
        Some("set") => words.all(|word| word.starts_with(['-', '+'])),
        _ => false,
    }
}

fn without_comment(line: &str) -> &str {
    let mut marks = line.match_indices('#').map(|(at, _)| at);
    let comment = marks.find(|at| line[..*at].ends_with(is_blank));
    &line[..comment.unwrap_or(line.len())]
}

fn is_blank(c: char) -> bool {
    c.is_whitespace() && c != '\n'
}

fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| !c.is_ascii_digit()) && text.chars().all(is_in_name)
}

fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Returns the value of `AWS_X`, and the doubts.
    fn read(text: &str) -> (String, String) {
        let found = Assignments::parse(text).expect(text);
        let value = found.values["AWS_X"].expose_secret().to_owned();
        (value, found.doubts.concat())
    }

    #[test]
    fn reads_the_same_values_as_sh() {
        for text in [
            "AWS_X=a # note",
            "AWS_X=a#b",
            "AWS_X=#a",
            "AWS_X= # none",
            "export\tAWS_X='a # \"b\" $C `d` \\'  # it's",
            r#"AWS_X="a \"b\" \$c \\ \n 'd'" # "note""#,
            r#"AWS_X='a'\ b\#\$'c'"d"'e'\''f'"#,
            "AWS_X=\"'a'\"",
            "AWS_X='{\n \"a\": 1\n}'\nAWS_Y=2",
            "AWS_X=a\\\nb",
            "AWS_X=a$",
            "set -a\nAWS_X=a; export AWS_X\nset +a",
            "export AWS_Y=1 AWS_X='2';",
            "REGION=fr-par\nAWS_Y=$REGION\nAWS_X=\"s3.${AWS_Y}.$REGION\"",
            "OTHER=$(echo a b)\nOTHER=$PATH:/x\nAWS_X=a",
        ] {
            let script = format!("{text}\nprintf %s \"$AWS_X\"");
            let mut sh = Command::new("/bin/sh");
            let sh = sh.env_clear().args(["-c", &script]).output().expect("runs");
            let expected = String::from_utf8(sh.stdout).expect("text");
            assert_eq!(read(text), (expected, String::new()), "{text}");
        }
    }

    #[test]
    fn warns_if_a_value_without_quotes_loses_characters() {
        for (value, expected, doubt) in [
            (r"a\\b", r"a\b", "loses its backslash"),
            ("a'b'c", "abc", "loses its quotes"),
            (r#"a\ b\#\$'c'"d"'e'\''f'"#, "a b#$cde'f", "double quotes"),
            ("tok; # note", "tok", "loses its last `;`"),
            ("it's", "it's", "double quotes"),
        ] {
            let (found, doubts) = read(&format!("AWS_X={value}\n"));
            assert_eq!(found, expected);
            assert!(doubts.contains(doubt), "{value}: {doubts}");
        }
    }

    #[test]
    fn keeps_values_that_were_not_written_for_a_shell() {
        let json = r#"{"type": "a # b", "key": "c\nd"}"#;
        for (value, expected, doubt) in [
            (" a ", "a", ""),
            ("sv=1&sig=a%3D;b", "sv=1&sig=a%3D;b", ""),
            (json, json, ""),
            (&format!("\"{json}\" # note"), json, ""),
            ("pa$$word", "pa$$word", "`$`"),
            ("a`b", "a`b", "backtick"),
            (r"a\b", r"a\b", "backslash"),
            ("/my keys/a.json # note", "/my keys/a.json", "spaces"),
            ("it's\n# it's", "it's", "unpaired quote"),
            ("\"a\nAWS_Y=\"b\"", "a", "unpaired quote"),
        ] {
            let (found, doubts) = read(&format!("aws_x ={value}\n"));
            assert_eq!(found, expected);
            assert!(doubts.contains(doubt), "{value}: {doubts}");
            assert_eq!(doubts.is_empty(), doubt.is_empty(), "{value}: {doubts}");
        }
    }

    #[test]
    fn refuses_what_only_a_shell_can_read() {
        for (line, cause) in [
            ("AWS_X=$HUNTER", "expand"),
            ("AWS_X=\"a/${HUNTER}\"", "expand"),
            ("AWS_X=\"$(pass show hunter)\"", "expand"),
            ("AWS_X=`cat hunter`", "expand"),
            ("B=$(hunter); \nAWS_X=$B", "expand"),
            ("set AWS_X=hunter", "shells of Windows"),
            ("$env:AWS_X = \"hunter\"", "shells of Windows"),
        ] {
            let error = Assignments::parse(&format!("A='\n'\n{line}")).expect_err(line);
            let number = 2 + line.lines().count();
            assert!(error.starts_with(&format!("line {number} ")), "{error}");
            assert!(error.contains(cause) && !error.to_lowercase().contains("hunter"));
        }
        let doubling = format!("A=a\n{}", "A=$A$A\n".repeat(64));
        let error = Assignments::parse(&doubling).expect_err("too long");
        assert!(error.contains("too long"), "{error}");
    }
}
