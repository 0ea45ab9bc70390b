//! `LIKE` and regular expressions.

use std::{iter::Peekable, str::Chars};

use regex::{Regex, RegexBuilder};
use tables::{expression::Wildcard, rows::Failure};

use super::{
    collation::Collation,
    row::Doubt,
    term::{Compiled, Kind, Term, text, truth},
};

const UNKNOWN_SYNTAX: Failure =
    "a regular expression is malformed, or has syntax that only the server knows";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flavor {
    /// Henry Spencer's advanced expressions, in which a newline is an ordinary character.
    Advanced,
    /// The part that ICU and PCRE share.
    Perl,
}

#[derive(Clone, Copy)]
pub(crate) struct Search {
    pub(crate) flavor: Flavor,
    pub(crate) ignores_case: bool,
    /// Classes such as `\w` have only the characters of ASCII.
    pub(crate) is_ascii: bool,
}

/// Compares a text with a pattern, one character at a time.
pub(crate) fn like(operands: [Term; 2], escape: Option<&Term>, collation: Collation) -> Compiled {
    let escape = escape
        .map_or(Some("\\"), Term::constant_text)
        .filter(|escape| escape.chars().count() <= 1);
    let escape = escape
        .ok_or("its ESCAPE is not one constant character")?
        .chars()
        .next();
    Ok(Term::strict(Kind::Truth, operands, move |pair, row| {
        let [subject, pattern] = pair.map(text);
        let parts = wildcards(pattern, escape);
        let agree = |pair: [char; 2], form: &dyn Fn(&str) -> String| {
            form(&pair[0].to_string()) == form(&pair[1].to_string())
        };
        let are_equal = |pair: [char; 2]| match collation.folding {
            None => false,
            // Only the capital of `i` depends on the language.
            Some(_) if pair.iter().all(char::is_ascii) && !pair.contains(&'I') => {
                pair[0].eq_ignore_ascii_case(&pair[1])
            }
            Some(folding) => agree(pair, &|letter| folding.apply(letter)),
        };
        let may_be_equal = |pair: [char; 2]| {
            are_equal(pair)
                || collation.is_unsure([&String::from_iter(pair), ""])
                    && agree(pair, &|letter| collation.skeleton(letter))
        };
        let holds = matches(subject, &parts, are_equal);
        let may_hold = holds
            || collation.is_unsure([subject, pattern]) && matches(subject, &parts, may_be_equal);
        Ok(truth(
            row.one_of(Doubt::Letters, [holds, may_hold, may_hold]),
        ))
    }))
}

impl Search {
    /// An unknown pattern fails only for a text that is not NULL.
    pub(crate) fn term(self, operands: [Term; 2]) -> Term {
        let fixed = operands[1]
            .constant_text()
            .map(|pattern| self.variants(pattern));
        Term::strict(Kind::Truth, operands, move |pair, row| {
            let [subject, pattern] = pair.map(text);
            let variants = match &fixed {
                Some(variants) => variants.as_ref().map_err(|failure| *failure)?,
                None => &self.variants(pattern)?,
            };
            let holds = variants[0].is_match(subject);
            let mut results = [holds; 3];
            if self.ignores_case && self.flavor == Flavor::Perl {
                results[1] = variants
                    .get(1)
                    .map_or(holds, |other| other.is_match(subject));
                // For ICU, this letter equals two others.
                if !holds
                    && (subject.contains('ß') && pattern.to_lowercase().contains("ss")
                        || pattern.contains('ß'))
                {
                    results[2] = [
                        subject.replace('ß', "ss"),
                        subject.to_lowercase().replace("ss", "ß"),
                    ]
                    .iter()
                    .any(|other| variants[0].is_match(other));
                }
            }
            Ok(truth(row.one_of(Doubt::Letters, results)))
        })
    }

    /// Compiles a pattern. If it has a class of one case, a second variant heeds case, as some servers then do.
    fn variants(self, pattern: &str) -> Result<Vec<Regex>, Failure> {
        let translated = self.translate(pattern).ok_or(UNKNOWN_SYNTAX)?;
        let has_class = [":upper:", ":lower:", "{Lu}", "{Ll}"]
            .iter()
            .any(|name| pattern.contains(name));
        let build = |ignores_case| {
            RegexBuilder::new(&translated)
                .case_insensitive(ignores_case)
                .dot_matches_new_line(self.flavor == Flavor::Advanced)
                .build()
                .map_err(|_| UNKNOWN_SYNTAX)
        };
        [self.ignores_case]
            .into_iter()
            .chain(has_class.then_some(false))
            .map(build)
            .collect()
    }

    /// Writes a pattern for the crate `regex`. Returns `None` for syntax that could mean something else there.
    fn translate(self, pattern: &str) -> Option<String> {
        let mut out = String::new();
        let mut rest = pattern.chars().peekable();
        while let Some(character) = rest.next() {
            match (character, rest.peek().copied()) {
                ('\\', _) => out += &self.escape(rest.next()?)?,
                ('[', _) => out += &self.class(&mut rest)?,
                ('$', _) if self.flavor == Flavor::Perl => out += r"(?:\n?\z)",
                ('*' | '+' | '?' | '}', Some('+')) => return None,
                ('{', next)
                    if !next.is_some_and(|next| next.is_ascii_digit())
                        && !out.ends_with(['p', 'P', 'x']) =>
                {
                    return None;
                }
                ('(', Some('?')) => {
                    let mut flags = rest
                        .clone()
                        .skip(1)
                        .take_while(|flag| !":)".contains(*flag));
                    flags
                        .all(|flag| "is-".contains(flag))
                        .then(|| out.push('('))?;
                }
                _ => out.push(character),
            }
        }
        Some(out)
    }

    fn escape(self, character: char) -> Option<String> {
        let negation = if character.is_uppercase() { "^" } else { "" };
        let named = |name| Some(format!("[{negation}{}]", self.named_class(name)?));
        let translated = match (self.flavor, character) {
            (_, 'd' | 'D') => return named("digit"),
            (_, 'w' | 'W') => return named("word"),
            (_, 's' | 'S') => return named("space"),
            (_, 'A' | 'f' | 'n' | 'r' | 't' | 'u' | 'x')
            | (Flavor::Perl, 'b' | 'B' | 'p' | 'P' | 'z') => &format!("\\{character}"),
            (Flavor::Advanced, 'y') => r"\b",
            (Flavor::Advanced, 'Y') => r"\B",
            (Flavor::Advanced, 'm') => r"\<",
            (Flavor::Advanced, 'M') => r"\>",
            (Flavor::Advanced, 'Z') => r"\z",
            (Flavor::Advanced, 'v') => r"\v",
            _ if character.is_ascii_alphanumeric() => return None,
            _ => &regex::escape(&character.to_string()),
        };
        Some(translated.to_owned())
    }

    /// Reads a class after its opening bracket.
    fn class(self, rest: &mut Peekable<Chars<'_>>) -> Option<String> {
        let mut out = "[".to_owned();
        out.extend(rest.next_if_eq(&'^'));
        out.extend(rest.next_if_eq(&']').map(|_| r"\]"));
        loop {
            match (rest.next()?, rest.peek().copied()) {
                (']', _) => return Some(out + "]"),
                ('\\', _) => out += &self.escape(rest.next()?)?,
                ('[', Some(':')) => {
                    let name = String::from_iter(rest.take_while(|next| *next != ']'));
                    out += &self.named_class(name.trim_matches(':'))?;
                }
                ('[', Some('.' | '=')) | ('-', Some('-')) => return None,
                ('[', _) | ('&', Some('&')) if self.flavor == Flavor::Perl => return None,
                (special @ ('[' | '&' | '~'), _) => out.extend(['\\', special]),
                (other, _) => out.push(other),
            }
        }
    }

    fn named_class(self, name: &str) -> Option<String> {
        let is_perl = self.flavor == Flavor::Perl;
        let members = match name {
            _ if self.is_ascii => &format!("[:{name}:]"),
            "digit" if is_perl => r"\d",
            "space" if is_perl => r"\s",
            "digit" | "xdigit" | "ascii" | "blank" => &format!("[:{name}:]"),
            "space" => r"[\s--[\x85\xa0\u2007\u202f]]",
            "alpha" => r"\p{Alphabetic}",
            "alnum" => r"\p{Alphabetic}\d",
            "word" => r"\p{Alphabetic}\d_",
            "lower" => r"\p{Lowercase}",
            "upper" => r"\p{Uppercase}",
            "cntrl" => r"\p{Cc}",
            "print" => r"\P{Cc}",
            "graph" => r"[^\s\p{Cc}]",
            "punct" if !is_perl => r"\p{P}\p{S}",
            _ => return None,
        };
        Some(members.to_owned())
    }
}

fn wildcards(pattern: &str, escape: Option<char>) -> Vec<Wildcard> {
    let mut rest = pattern.chars();
    Vec::from_iter(std::iter::from_fn(|| {
        Some(match rest.next()? {
            next if Some(next) == escape => Wildcard::Exactly(rest.next().unwrap_or(next)),
            '%' => Wildcard::AnyText,
            '_' => Wildcard::AnyCharacter,
            next => Wildcard::Exactly(next),
        })
    }))
}

fn matches(subject: &str, mut pattern: &[Wildcard], are_equal: impl Fn([char; 2]) -> bool) -> bool {
    let mut rest = subject.chars();
    // After a mismatch, the last `%` takes one more character.
    let mut retry = None;
    loop {
        let fits = match pattern.split_off_first() {
            Some(Wildcard::AnyText) if pattern.is_empty() => return true,
            Some(Wildcard::AnyText) => {
                retry = Some((rest.clone(), pattern));
                true
            }
            Some(Wildcard::AnyCharacter) => rest.next().is_some(),
            Some(&Wildcard::Exactly(wanted)) => rest
                .next()
                .is_some_and(|next| next == wanted || are_equal([next, wanted])),
            None if rest.as_str().is_empty() => return true,
            None => false,
        };
        if !fits {
            let Some((start, after)) = retry
                .as_mut()
                .filter(|(start, _)| !start.as_str().is_empty())
            else {
                return false;
            };
            start.next();
            rest = start.clone();
            pattern = after;
        }
    }
}
