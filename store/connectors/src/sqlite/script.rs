//! SQL scripts: tokens, the end of statements, and the quirks of the `sqlite3` shell.
//!
//! The shell changes its input: it drops a carriage return before a newline, and it treats a line that is
//! `go` or `/` as the end of a statement.

use std::{borrow::Cow, io::BufRead};

use tables::sql::lexer::{Kind, is_space, is_word, tokens, unquoted};

/// Maximum size of a schema statement in bytes.
pub(crate) const STATEMENT_LEN_MAX: usize = 16 << 20;

/// Kinds of objects in a schema.
const OBJECT_KINDS: [&str; 4] = ["TABLE", "INDEX", "VIEW", "TRIGGER"];

/// Returns the tokens without white space and comments.
pub(crate) fn significant(sql: &str) -> impl Iterator<Item = &str> {
    tokens(sql)
        .filter(|(kind, _)| matches!(kind, Kind::Quoted | Kind::Word | Kind::Symbol))
        .map(|(_, token)| token)
}

/// Returns true if two schema statements have the same meaning. SQLite stores the first keywords in upper
/// case, but a schema that was edited by hand may differ.
#[must_use]
pub(crate) fn is_equivalent(one: &str, other: &str) -> bool {
    let mut others = significant(other);
    let mut in_keywords = true;
    for token in significant(one) {
        let Some(other) = others.next() else {
            return false;
        };
        in_keywords &= is_keyword(token);
        if token != other && !(in_keywords && token.eq_ignore_ascii_case(other)) {
            return false;
        }
        // The next token is a name, even if it looks like a keyword.
        in_keywords &= !OBJECT_KINDS
            .iter()
            .any(|what| token.eq_ignore_ascii_case(what));
    }
    others.next().is_none()
}

fn is_keyword(token: &str) -> bool {
    let before = ["CREATE", "UNIQUE", "VIRTUAL"].into_iter();
    before
        .chain(OBJECT_KINDS)
        .any(|word| token.eq_ignore_ascii_case(word))
}

/// Schema statement in the form for a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptStatement {
    /// Statement with `;` and a newline.
    pub text: String,
    /// True if the shell executes the exact original text. Otherwise comments were added.
    pub exact: bool,
}

/// Formats a statement so that the shell executes it correctly.
#[must_use]
pub(crate) fn to_script(sql: &str) -> ScriptStatement {
    let mut text = String::with_capacity(sql.len() + 2);
    let mut line_begins = false;
    let mut last = Kind::Space;
    let mut exact = true;
    for (kind, token) in tokens(sql) {
        if line_begins && (token == "/" || token.eq_ignore_ascii_case("go")) {
            text.push_str("/**/");
            exact = false;
        }
        text.push_str(token);
        line_begins = kind == Kind::Space && (line_begins || token.contains('\n'));
        last = kind;
    }
    match last {
        Kind::LineComment => text.push('\n'),
        Kind::BlockComment(false) => text.push_str("*/"),
        _ => {}
    }
    exact &= text.len() == sql.len();
    text.push_str(";\n");
    let text = text.replace("\r\n", "\r\r\n");
    ScriptStatement { text, exact }
}

/// Returns the kind and the name of the object that a `CREATE` statement creates. The kind is in upper case.
#[must_use]
pub(crate) fn parse_create(sql: &str) -> Option<(&'static str, Cow<'_, str>)> {
    let mut tokens = significant(sql);
    if !tokens.next()?.eq_ignore_ascii_case("CREATE") {
        return None;
    }
    let mut what = tokens.next()?;
    if ["UNIQUE", "VIRTUAL"]
        .iter()
        .any(|word| what.eq_ignore_ascii_case(word))
    {
        what = tokens.next()?;
    }
    let what = OBJECT_KINDS
        .into_iter()
        .find(|known| what.eq_ignore_ascii_case(known))?;
    Some((what, unquoted(tokens.next()?)?))
}

/// Returns true if a statement creates a virtual table.
#[must_use]
pub(crate) fn creates_virtual(sql: &str) -> bool {
    let words = ["CREATE", "VIRTUAL", "TABLE"];
    let mut tokens = significant(sql);
    words.iter().all(|word| {
        tokens
            .next()
            .is_some_and(|token| token.eq_ignore_ascii_case(word))
    })
}

/// Error when a statement is read.
#[derive(Debug, thiserror::Error)]
pub enum StatementError {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("{0}")]
    Malformed(&'static str),
}

/// Reads the next statement of a script by the rules of the shell. Returns it with its `;`, but without the
/// newline, or `None` at the end of the script.
///
/// # Errors
/// The statement has no end, is too long, or is not UTF-8.
pub(crate) fn read_statement(
    script: &mut (impl BufRead + ?Sized),
) -> Result<Option<String>, StatementError> {
    let mut bytes = Vec::new();
    let mut end = StatementEnd::default();
    loop {
        let start = bytes.len();
        let room = (STATEMENT_LEN_MAX + 1 - start) as u64;
        let read = std::io::Read::take(&mut *script, room).read_until(b'\n', &mut bytes)?;
        if read == 0 && start == 0 {
            return Ok(None);
        }
        if read == 0 || bytes.pop() != Some(b'\n') {
            return Err(StatementError::Malformed("a statement has no end"));
        }
        if bytes.len() > start && bytes.last() == Some(&b'\r') {
            bytes.pop();
        }
        bytes[start..].iter().for_each(|&byte| end.feed(byte));
        if end.reached && bytes.last() == Some(&b';') {
            break;
        }
        end.feed(b'\n');
        bytes.push(b'\n');
    }
    String::from_utf8(bytes)
        .map(Some)
        .map_err(|_| StatementError::Malformed("a statement is not UTF-8"))
}

/// Detects the end of a statement byte by byte, by the rules of `sqlite3_complete`.
#[derive(Debug, Default)]
struct StatementEnd {
    state: LexerState,
    previous: u8,
    word: Vec<u8>,
    words: usize,
    create: bool,
    trigger: bool,
    trigger_end: TriggerEnd,
    reached: bool,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum LexerState {
    #[default]
    Plain,
    Quote(u8),
    LineComment,
    BlockComment,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum TriggerEnd {
    #[default]
    Body,
    Semicolon,
    End,
}

impl StatementEnd {
    fn feed(&mut self, byte: u8) {
        let previous = std::mem::replace(&mut self.previous, byte);
        match self.state {
            LexerState::Plain => self.feed_plain(previous, byte),
            LexerState::Quote(quote) if byte == quote => self.state = LexerState::Plain,
            LexerState::LineComment if byte == b'\n' => self.state = LexerState::Plain,
            LexerState::BlockComment if previous == b'*' && byte == b'/' => {
                self.state = LexerState::Plain;
                self.previous = 0;
            }
            _ => {}
        }
    }

    fn feed_plain(&mut self, previous: u8, byte: u8) {
        if is_word(byte) {
            if self.word.len() < 16 {
                self.word.push(byte.to_ascii_lowercase());
            }
            return;
        }
        self.end_word();
        match byte {
            b'\'' | b'"' | b'`' => self.begin(LexerState::Quote(byte)),
            b'[' => self.begin(LexerState::Quote(b']')),
            b'-' if previous == b'-' => self.state = LexerState::LineComment,
            b'*' if previous == b'/' => {
                self.state = LexerState::BlockComment;
                self.previous = 0;
            }
            b';' => self.semicolon(),
            _ if is_space(byte) => {}
            _ => self.begin(LexerState::Plain),
        }
    }

    fn begin(&mut self, state: LexerState) {
        self.state = state;
        // The first character of a comment was processed as a symbol. Undo this, because a comment does not
        // interrupt the end of a trigger.
        self.reached = false;
        self.trigger_end = match (&self.trigger_end, self.previous) {
            (TriggerEnd::Semicolon, b'-' | b'/') => TriggerEnd::Semicolon,
            (TriggerEnd::End, b'-' | b'/') => TriggerEnd::End,
            _ => TriggerEnd::Body,
        };
    }

    fn end_word(&mut self) {
        if self.word.is_empty() {
            return;
        }
        let word = std::mem::take(&mut self.word);
        self.reached = false;
        match (self.words, word.as_slice()) {
            (0, b"create") => self.create = true,
            (1, b"trigger") if self.create => self.trigger = true,
            _ => {}
        }
        self.words += 1;
        self.trigger_end = if self.trigger_end == TriggerEnd::Semicolon && word == b"end" {
            TriggerEnd::End
        } else {
            TriggerEnd::Body
        };
    }

    fn semicolon(&mut self) {
        self.reached = !self.trigger || self.trigger_end == TriggerEnd::End;
        self.trigger_end = TriggerEnd::Semicolon;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const STATEMENTS: [&str; 14] = [
        "CREATE TABLE t(a, b)",
        "CREATE TABLE t(\r\n  a -- one; two\r\n, b)",
        "CREATE TABLE t(a\n\n,b DEFAULT 'x;\n y''z')",
        "CREATE TABLE \"go\n;\"(\n'a;' TEXT, [b;\n] , `c;\n`)",
        "CREATE TABLE t(\ngo\n,\n go TEXT)",
        "CREATE TABLE t(a CHECK (a\n/\n2))",
        "CREATE VIEW v AS SELECT 1 -- the end;",
        "CREATE VIEW v AS SELECT 1 /* the end;",
        "CREATE VIEW v AS SELECT 1 /* a */ /**/ - 2 /* ; */",
        "CREATE VIEW v AS SELECT 1/2, 1 - -2\n.headers",
        "CREATE TRIGGER x AFTER INSERT ON t BEGIN\n SELECT 1;\n SELECT CASE WHEN 1 THEN 2 END;\nEND",
        "CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 'END;'; -- END;\n SELECT 1; /* END; */ END",
        "CREATE TRIGGER \"end\" AFTER INSERT ON t BEGIN SELECT \"end\"; SELECT end; END",
        "CREATE INDEX i ON t(a) WHERE a > 1 -- c\r\n ",
    ];

    #[test]
    fn statements_pass() {
        let scripts: Vec<ScriptStatement> = STATEMENTS.map(to_script).into();
        let script: String = scripts.iter().map(|s| s.text.as_str()).collect();
        let mut script = script.as_bytes();
        for (sql, scripted) in STATEMENTS.iter().zip(&scripts) {
            let read = read_statement(&mut script).expect("well-formed");
            let read = read.expect("as many as were written");
            assert_eq!(scripted.exact, read == format!("{sql};"), "{sql}");
            assert!(
                significant(&read).eq(significant(&format!("{sql}\n;")))
                    || sql.contains("/* the end")
            );
        }
        assert!(read_statement(&mut script).expect("at the end").is_none());
        let inexact = scripts.iter().filter(|s| !s.exact).count();
        assert_eq!(inexact, 4);
    }

    #[test]
    fn statements_without_an_end_are_refused() {
        for script in [
            &b"CREATE TABLE t(a)"[..],
            b"CREATE TABLE t(a)\n",
            b"'a;\n",
            b"\xff;\n",
        ] {
            assert!(read_statement(&mut &*script).is_err());
        }
        let long = vec![b'x'; STATEMENT_LEN_MAX + 2];
        assert!(read_statement(&mut long.as_slice()).is_err());
    }

    #[test]
    fn names_are_found() {
        for (sql, what, name) in [
            ("CREATE TABLE t(a)", "TABLE", "t"),
            ("CREATE TABLE \"a \"\"b\"(a)", "TABLE", "a \"b"),
            ("CREATE TABLE [a b](a)", "TABLE", "a b"),
            ("CREATE UNIQUE INDEX /* x */ 'i''i' ON t(a)", "INDEX", "i'i"),
            ("CREATE VIRTUAL TABLE `v` USING fts5(a)", "TABLE", "v"),
            ("create Unique index I on T(a)", "INDEX", "I"),
        ] {
            assert_eq!(parse_create(sql), Some((what, name.into())), "{sql}");
        }
    }

    #[test]
    fn keywords_mean_the_same_in_any_case() {
        let same = "CREATE UNIQUE INDEX i ON t(a)";
        assert!(is_equivalent(same, "create /* x */ unique Index i ON t(a)"));
        for other in [
            "CREATE UNIQUE INDEX I ON t(a)",
            "CREATE UNIQUE INDEX i ON t(A)",
            "CREATE INDEX i ON t(a)",
            "CREATE UNIQUE INDEX i ON t(a) x",
            "CREATE UNIQUE INDEX i ON t(",
        ] {
            assert!(
                !is_equivalent(same, other) && !is_equivalent(other, same),
                "{other}"
            );
        }
        assert!(!is_equivalent(
            "CREATE TABLE view(a)",
            "CREATE TABLE VIEW(a)"
        ));
        assert!(creates_virtual(
            "create\nvirtual -- x\n Table f USING fts5(a)"
        ));
        assert!(!creates_virtual("CREATE TABLE virtual(a)"));
    }

    proptest! {
        #[test]
        fn tokens_are_all_of_it(sql in "[a-z'\"\\[\\]`;/*\n\r \\-\u{e9}-\u{ff}]{0,40}") {
            let all: String = tokens(&sql).map(|(_, token)| token).collect();
            prop_assert_eq!(&all, &sql);
        }
    }
}
