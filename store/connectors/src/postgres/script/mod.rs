//! Splits SQL scripts into statements, and checks that they only contain schema definitions.
//!
//! The check rejects psql commands, transaction control and `COPY … PROGRAM`. It is not a security boundary:
//! the SQL of a snapshot runs with all rights of the importing role.

mod lexer;

use std::{io::Read, ops::Range};

use lexer::Lexer;
pub(crate) use lexer::Token;

use super::failure::Failure;

/// Minimum number of bytes to read at once.
const PORTION_SIZE: usize = 1 << 20;
/// Maximum size of a statement in bytes.
const STATEMENT_SIZE_MAX: usize = 64 << 20;

/// First words of the statements that schemas consist of.
const ALLOWED: [&str; 11] = [
    "alter", "comment", "create", "do", "grant", "refresh", "reset", "revoke", "security",
    "select", "set",
];

/// Returns the complete statements in `script`, each with its semicolon. The rest after the last one is an
/// incomplete statement or blank.
///
/// # Errors
/// Returns a description of the forbidden content.
pub(crate) fn statements(script: &[u8]) -> Result<Vec<Range<usize>>, String> {
    let mut lexer = Lexer::new(script);
    let mut found = Vec::new();
    let mut statement = Statement::default();
    while let Some((start, token)) = lexer.next()? {
        statement.start.get_or_insert(start);
        if statement.take(&token)? {
            found.push(statement.start.unwrap_or(start)..lexer.at);
            statement = Statement::default();
        }
    }
    Ok(found)
}

/// Reader of the statements in a stream, which can be larger than memory.
#[derive(Default)]
pub(crate) struct Splitter {
    text: Vec<u8>,
    /// Length of the statements that were returned last.
    taken: usize,
    has_ended: bool,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ScriptError {
    #[error(transparent)]
    Unreadable(#[from] std::io::Error),
    #[error("{0}")]
    Malformed(String),
}

impl Splitter {
    /// Returns the next statements, or `None` at the end of the stream.
    pub(crate) fn next(&mut self, input: &mut dyn Read) -> Result<Option<Vec<&[u8]>>, ScriptError> {
        let malformed = |what: &str| Err(ScriptError::Malformed(what.to_owned()));
        self.text.drain(..std::mem::take(&mut self.taken));
        if self.has_ended {
            return match is_blank(&self.text) {
                Ok(true) => Ok(None),
                _ => malformed("its last statement is incomplete"),
            };
        }
        if self.text.len() > STATEMENT_SIZE_MAX {
            return malformed("a statement is too large");
        }
        // Double the text each time, so that a long statement is parsed only a few times.
        let wanted = self.text.len().max(PORTION_SIZE);
        self.has_ended = input.take(wanted as u64).read_to_end(&mut self.text)? < wanted;
        let found = statements(&self.text)
            .map_err(|what| ScriptError::Malformed(format!("it contains {what}")))?;
        self.taken = found.last().map_or(0, |last| last.end);
        Ok(Some(
            found.into_iter().map(|range| &self.text[range]).collect(),
        ))
    }
}

/// Reads a script as an import does.
pub(crate) fn check(input: &mut dyn Read) -> Result<(), ScriptError> {
    let mut splitter = Splitter::default();
    while splitter.next(input)?.is_some() {}
    Ok(())
}

/// Refuses an expression that would end the statement around it.
pub(crate) fn check_expression(expression: &str) -> Result<(), Failure> {
    let text = format!("{expression}\n)");
    let (mut depth, mut tokens) = (1, tokens(&text));
    let end = tokens.find(|(token, _)| {
        depth +=
            i32::from(*token == Token::Symbol(b'(')) - i32::from(*token == Token::Symbol(b')'));
        depth == 0 || *token == Token::Symbol(b';')
    });
    match end.is_some() && depth == 0 && tokens.next().is_none() {
        true => Ok(()),
        false => Err(Failure::new(
            "it is not a single expression",
            "check its parentheses and quotes, and leave out `;`",
        )),
    }
}

/// Returns the tokens of SQL, each with its text. Leaves out digits, and ends before anything malformed.
pub(crate) fn tokens(sql: &str) -> impl Iterator<Item = (Token, &str)> {
    let mut lexer = Lexer::new(sql.as_bytes());
    std::iter::from_fn(move || {
        let (start, token) = lexer.next().ok()??;
        Some((token, sql.get(start..lexer.at)?))
    })
}

/// Returns the words of a statement in lower case, with an empty word for each string and quoted name.
pub(crate) fn words(statement: &[u8]) -> Vec<String> {
    let (mut lexer, mut words) = (Lexer::new(statement), Vec::new());
    while let Ok(Some((_, token))) = lexer.next() {
        match token {
            Token::Word(word) => words.push(word),
            Token::Quoted => words.push(String::new()),
            Token::Symbol(_) => {}
        }
    }
    words
}

/// Returns true if the script contains only white space and comments.
fn is_blank(script: &[u8]) -> Result<bool, String> {
    let mut lexer = Lexer::new(script);
    Ok(lexer.next()?.is_none() && !lexer.is_cut_off)
}

#[derive(Default)]
struct Statement {
    start: Option<usize>,
    /// First words of the statement, enough to recognise a function with a body in SQL.
    words: Vec<String>,
    parentheses: u32,
    /// Depth of `BEGIN ATOMIC … END`, and of `CASE … END` in it.
    blocks: u32,
    /// True right after the word `begin`, which can also be a name.
    follows_begin: bool,
}

impl Statement {
    /// Processes a token. Returns true if it ends the statement.
    fn take(&mut self, token: &Token) -> Result<bool, String> {
        match token {
            Token::Word(word) => self.word(word)?,
            Token::Symbol(b'(') => self.parentheses += 1,
            Token::Symbol(b')') => self.parentheses = self.parentheses.saturating_sub(1),
            Token::Symbol(b';') if self.parentheses == 0 && self.blocks == 0 => return Ok(true),
            Token::Symbol(b'\\') => return Err("a psql command".into()),
            Token::Symbol(_) | Token::Quoted => {}
        }
        self.follows_begin = matches!(token, Token::Word(word) if word == "begin");
        if self.words.is_empty() {
            return Err("a statement that does not begin with a word".into());
        }
        Ok(false)
    }

    fn word(&mut self, word: &str) -> Result<(), String> {
        if self.words.is_empty() && !ALLOWED.contains(&word) {
            return Err(format!("the statement {}", word.to_uppercase()));
        }
        if self.words.len() < 4 {
            self.words.push(word.to_owned());
        }
        if self.defines_routine() && self.parentheses == 0 {
            match word {
                "atomic" if self.follows_begin && self.blocks == 0 => self.blocks = 1,
                "case" if self.blocks > 0 => self.blocks += 1,
                "end" => self.blocks = self.blocks.saturating_sub(1),
                _ => {}
            }
        }
        Ok(())
    }

    fn defines_routine(&self) -> bool {
        let words: Vec<&str> = self.words.iter().map(String::as_str).collect();
        matches!(
            words[..],
            ["create", "function" | "procedure", ..]
                | ["create", "or", "replace", "function" | "procedure"]
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(script: &str) -> Result<Vec<&str>, String> {
        let found = statements(script.as_bytes())?;
        Ok(found.into_iter().map(|range| &script[range]).collect())
    }

    #[test]
    fn splits_where_the_server_does() {
        let whole = [
            "SELECT ';' || E'\\';' || $$;$$ || $a$;$b$;$a$ || \";\";",
            "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; SELECT CASE WHEN true THEN 2 END; END;",
            "CREATE OR REPLACE PROCEDURE p() BEGIN ATOMIC SELECT 1; END;",
            "CREATE FUNCTION begin(begin int) RETURNS begin BEGIN ATOMIC SELECT t.begin FROM begin atomic; END;",
            "CREATE FUNCTION f(begin int) RETURNS int RETURN begin;",
            "CREATE RULE r AS ON INSERT TO t DO ALSO (SELECT 1; SELECT 2);",
            "SELECT 1 /* ; /* ; */ ; */ -- ;\n + 1;",
            "COMMENT ON TABLE t IS 'a\n\\b;';",
            "SELECT E'a'\n'b\\';';",
            "SELECT 'a' -- x\n ';';",
            "CREATE TABLE a$b$ (c$d$ int);",
            "SELECT $1;",
        ];
        for script in whole {
            assert_eq!(split(script).expect(script), [script]);
            assert_eq!(
                split(&format!("-- x\n{script}\nSET a = 1;")).expect(script),
                [script, "SET a = 1;"]
            );
            for end in 0..script.len() {
                if script.is_char_boundary(end) && !script[end..].trim().is_empty() {
                    assert_eq!(
                        split(&script[..end]).expect(script),
                        [""; 0],
                        "{}",
                        &script[..end]
                    );
                }
            }
        }
    }

    #[test]
    fn what_is_cut_off_is_not_blank() {
        for script in ["", " \n", "-- x", "/* ; */ -- \n\t"] {
            assert_eq!(is_blank(script.as_bytes()), Ok(true), "{script}");
        }
        for script in ["S", "SELECT 1", "'a", "/* x", "-", "$a$"] {
            assert_eq!(is_blank(script.as_bytes()), Ok(false), "{script}");
        }
    }

    #[test]
    fn an_expression_cannot_leave_its_parentheses() {
        for expression in ["a = ';)'", "(a) OR (b) -- )"] {
            assert!(check_expression(expression).is_ok(), "{expression}");
        }
        for expression in [
            "a) TO STDOUT; COMMIT; SELECT (1",
            "a) OR (b",
            "(a",
            "a;",
            "'a",
        ] {
            assert!(check_expression(expression).is_err(), "{expression}");
        }
    }

    #[test]
    fn rejects_what_no_schema_holds() {
        let bad = [
            "COPY t FROM PROGRAM 'id';",
            "copy/**/t TO PROGRAM 'id';",
            "SELECT 1; COMMIT; SELECT 2;",
            "SELECT 'a' ; ROLLBACK;",
            "SELECT 'a\\'; COMMIT; --';",
            "SELECT E'a'\n'b\\''; COMMIT;",
            "BEGIN;",
            "END;",
            "\\! id\n",
            "SELECT 1 \\gexec\n",
            "SELECT 1;\0",
            "('x');",
            "VACUUM;",
            "DROP TABLE t;",
        ];
        for script in bad {
            assert!(split(script).is_err(), "{script}");
        }
    }
}
