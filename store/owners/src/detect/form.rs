//! Tells from the spelling of a single value what it can be.

use super::{
    Kind,
    column::{is_address, is_random_id},
    column_name::{ColumnName, has_word},
    find,
    personal_names::{is_first_name, is_full_name, is_last_name},
    secret_names::is_secret_member,
};
use crate::{
    schema::starts_with_date,
    spelling::{Number, WrittenDate},
};

/// Maximum length in bytes of a word or a URL.
const WORD_LEN_MAX: usize = 200;
/// Maximum length in bytes of a label, and its maximum number of words.
const LABEL_LEN_MAX: usize = 80;
const LABEL_WORDS_MAX: usize = 8;
/// Number of digits from which a number can identify somebody.
const DIGITS_MIN: usize = 9;
/// First parts of tokens such as `sk_live_4242`.
const TOKEN_STARTS: &str = "sk rk pk tok token secret key ghp gho glpat xoxb xoxp whsec bearer";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    Truth,
    Number,
    Date,
    Uuid,
    /// Text as programs write it: `en-GB`, `page.publish`, `/home/about/`, `DiaryEntry`.
    Word,
    /// A few words: `Stripe`, `in progress`.
    Label,
    /// A label with a capital after its first word. It can hold a name that no list has.
    Title,
    /// A URL without a query, a login or a token.
    Url,
    /// A long number, or a word with one.
    Code,
    Token,
    /// The name of a person, according to the word lists.
    Person,
    Address,
    /// A structured identifier other than an e-mail address, or a word with one.
    Identifier,
    /// An e-mail address, or a word with one.
    Email,
    /// Several words with an e-mail address among them.
    Contact,
    Text,
}

impl Form {
    pub const ALL: [Self; 16] = [
        Self::Truth,
        Self::Number,
        Self::Date,
        Self::Uuid,
        Self::Word,
        Self::Label,
        Self::Title,
        Self::Url,
        Self::Code,
        Self::Token,
        Self::Person,
        Self::Address,
        Self::Identifier,
        Self::Email,
        Self::Contact,
        Self::Text,
    ];

    /// `text` is not empty, and has no spaces at its ends.
    pub fn of(text: &str) -> Self {
        if let Some(form) = Self::of_scalar(text) {
            return form;
        }
        let (found, has_spaces) = (find(text), text.contains(char::is_whitespace));
        let is_whole = found.iter().any(|(span, _)| span.len() == text.len());
        match found.iter().map(|(_, kind)| *kind).min() {
            Some(Kind::Email) if has_spaces => Self::Contact,
            Some(Kind::Email) => Self::Email,
            Some(_) if is_whole || !has_spaces => Self::Identifier,
            Some(_) => Self::Text,
            None if may_be_written(text, 25) && WrittenDate::parse(text).is_some() => Self::Date,
            None if has_token(text) => Self::Token,
            None if is_plain_yaml(text) => Self::Word,
            None if has_spaces || !text.is_ascii() => Self::of_words(text),
            None => Self::of_word(text),
        }
    }

    /// Returns true for the forms that say nothing about a person without the name of their column.
    pub fn is_plain(self) -> bool {
        matches!(self, Self::Truth | Self::Number | Self::Date | Self::Uuid)
    }

    /// Returns true for the forms that a copy must not contain.
    pub fn identifies(self) -> bool {
        matches!(
            self,
            Self::Token
                | Self::Person
                | Self::Address
                | Self::Identifier
                | Self::Email
                | Self::Contact
        )
    }

    /// Returns the form if it is a plain one.
    pub fn of_scalar(text: &str) -> Option<Self> {
        let is_in = |others: &[u8]| {
            text.bytes()
                .all(|byte| byte.is_ascii_digit() || others.contains(&byte))
        };
        let whole_len = text.split('.').next().map_or(0, str::len);
        if text.len() <= 5 && has_word("true false null", &text.to_ascii_lowercase()) {
            Some(Self::Truth)
        } else if starts_with_date(text) && text.len() <= 35 && is_in(b" :.+-TZUC") {
            Some(Self::Date)
        } else if is_random_id(text) {
            Some(Self::Uuid)
        } else if (whole_len < DIGITS_MIN && is_in(b".+-eE") && text.parse::<f64>().is_ok())
            || (may_be_written(text, 6) && Number::is_amount(text))
        {
            Some(Self::Number)
        } else {
            None
        }
    }

    fn of_word(text: &str) -> Self {
        let is_usual = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.:/,*+|#".contains(&byte);
        let mut numbers = text.split(|c: char| !c.is_ascii_digit());
        let parts: Vec<&str> = text.split(|c: char| !c.is_ascii_alphabetic()).collect();
        let names = |pair: &[&str]| {
            (is_first_name(pair[0]) && is_last_name(pair[1]))
                || (is_last_name(pair[0]) && is_first_name(pair[1]))
        };
        if text.len() > WORD_LEN_MAX || !text.bytes().all(is_usual) {
            Self::of_words(text)
        } else if numbers.any(|digits| digits.len() >= 6) {
            Self::Code
        } else if parts.windows(2).any(names) {
            Self::Person
        } else if text.contains("://") {
            Self::Url
        } else if is_capitalised(text) && text[1..].bytes().all(|byte| byte.is_ascii_lowercase()) {
            Self::Label
        } else {
            Self::Word
        }
    }

    fn of_words(text: &str) -> Self {
        let is_usual = |c: char| !c.is_control() && !"@<>=%{}\\".contains(c);
        if text.len() > LABEL_LEN_MAX || !text.chars().all(is_usual) || text.contains("://") {
            return Self::Text;
        }
        let words: Vec<&str> = text.split_whitespace().collect();
        let is_name =
            |pair: &[&str]| is_full_name(pair.join(" ").trim_matches(|c: char| !c.is_alphabetic()));
        if is_address(text) {
            Self::Address
        } else if words.windows(2).any(is_name) {
            Self::Person
        } else if words.len() > LABEL_WORDS_MAX {
            Self::Text
        } else if words.iter().skip(1).any(|word| is_capitalised(word)) {
            Self::Title
        } else {
            Self::Label
        }
    }
}

/// Returns true if a text is worth reading as an amount or a date, which is slow.
fn may_be_written(text: &str, letters_max: usize) -> bool {
    text.len() <= 35
        && text.bytes().any(|byte| byte.is_ascii_digit())
        && text.bytes().filter(u8::is_ascii_alphabetic).count() <= letters_max
        && !text.contains(['@', '_'])
}

fn is_capitalised(word: &str) -> bool {
    word.len() > 1 && word.starts_with(char::is_uppercase)
}

/// Returns true if a part of a text looks random, or begins like a token.
fn has_token(text: &str) -> bool {
    let is_random = |part: &str| {
        let pairs = || part.as_bytes().windows(2);
        let mixes = pairs()
            .filter(|pair| pair[0].is_ascii_digit() != pair[1].is_ascii_digit())
            .count();
        let capitals = pairs()
            .filter(|pair| pair[0].is_ascii_lowercase() && pair[1].is_ascii_uppercase())
            .count();
        let vowels = part
            .bytes()
            .filter(|byte| b"aeiouyAEIOUY0123456789".contains(byte))
            .count();
        match part.len() {
            ..8 => false,
            len @ 12.. if vowels * 8 < len => true,
            8..16 => mixes >= 3,
            len => mixes > 0 || capitals * 5 >= len || (len >= 30 && capitals == 0),
        }
    };
    let mut parts = text.split(|c: char| !c.is_ascii_alphanumeric());
    let start = parts.clone().next().unwrap_or_default();
    let has_start = start.len() < 7 && has_word(TOKEN_STARTS, &start.to_ascii_lowercase());
    (has_start && text.len() >= 12 && text.contains(|c: char| c.is_ascii_digit()))
        || parts.any(is_random)
}

/// Returns true for YAML whose names and values are all harmless words.
fn is_plain_yaml(text: &str) -> bool {
    let is_plain = |line: &str| {
        let line = line.trim_start_matches([' ', '-', ':']);
        let (name, value) = line
            .split_once(": ")
            .or_else(|| Some((line.strip_suffix(':')?, "")))
            .unwrap_or(("", line));
        let is_harmless = |word: &str| {
            let word = word.trim_matches([' ', '\'', '"']);
            ["", "{}", "[]"].contains(&word)
                || matches!(
                    Form::of(word),
                    Form::Truth | Form::Number | Form::Date | Form::Word
                )
        };
        is_harmless(name)
            && is_harmless(value)
            && !is_secret_member(name)
            && ColumnName::new(name).category().is_none()
    };
    let rest = text
        .strip_prefix("---")
        .filter(|rest| rest.is_empty() || rest.starts_with([' ', '\n']));
    rest.is_some_and(|rest| !rest.contains("---") && rest.lines().all(is_plain))
}

#[cfg(test)]
mod tests {
    use super::Form;

    #[test]
    fn tells_the_words_of_programs_from_those_of_persons() {
        for (form, texts) in [
            (
                Form::Word,
                "en-GB|/home/about/|fill-1200x1200|Blog::DiaryEntry|USD|---\ntheme: dark",
            ),
            (Form::Label, "Stripe|in progress|Français"),
            (Form::Title, "United States|Zebulon Quackenbush"),
            (Form::Person, "Lease Hélène Xyz|helene-mueller"),
            (Form::Token, "sk_live_4242|a3f9c2d1|YW5uQG1haWwudGVzdA=="),
            (Form::Email, "/unsubscribe/ann@mail.test"),
            (Form::Text, "?u=ann%40mail.test|---\napi_key: abc"),
        ] {
            for text in texts.split('|') {
                assert_eq!(Form::of(text), form, "{text}");
            }
        }
    }
}
