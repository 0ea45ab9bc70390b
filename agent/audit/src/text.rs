//! Messages, and their sentences in each language. All sentences are in `catalogue.toml`.

use std::{collections::BTreeMap, fmt, sync::LazyLock, time::Duration};

use cid::Cid;
use jiff::{Timestamp, tz::TimeZone};
use serde::{Deserialize, Serialize};

use crate::settings::Limit;

static CATALOGUE: LazyLock<BTreeMap<String, Translations>> = LazyLock::new(|| {
    toml_edit::de::from_str(include_str!("../catalogue.toml")).expect("a test parses the catalogue")
});

/// Creates a [`Message`] from a key and named values.
macro_rules! message {
    ($key:expr $(, $name:ident = $value:expr)* $(,)?) => {
        $crate::text::Message {
            key: $key.to_string(),
            values: [$((stringify!($name).to_owned(), $crate::text::Value::from($value))),*].into(),
        }
    };
}
pub(crate) use message;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Language {
    #[serde(rename = "en")]
    English,
    #[serde(rename = "fr")]
    French,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Translations {
    en: String,
    fr: String,
}

/// Key of a sentence in the catalogue, with the values for its placeholders.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Message {
    pub key: String,
    pub values: BTreeMap<String, Value>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Value {
    Text(String),
    /// Name, path or key, which is shown in a fixed-width font.
    Code(String),
    Number(u64),
    Decimal(f64),
    /// RFC 3339 in UTC.
    Time(String),
    /// Time of which only the day is shown.
    Date(String),
    Hours(i64),
    /// Measured time.
    Seconds(f64),
}

/// Sentence in one language, without control characters.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Text(pub Vec<Span>);

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Span {
    pub text: String,
    pub is_code: bool,
}

impl Language {
    #[must_use]
    pub fn code(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::French => "fr",
        }
    }

    /// Returns the sentence for a key without values.
    #[must_use]
    pub fn say(self, key: &str) -> String {
        message!(key).text(self).to_string()
    }
}

impl Translations {
    #[must_use]
    pub fn of(&self, language: Language) -> &str {
        match language {
            Language::English => &self.en,
            Language::French => &self.fr,
        }
    }
}

pub(crate) fn is_known(key: &str) -> bool {
    CATALOGUE.contains_key(key)
}

impl Message {
    /// Returns the sentence. For a key that only another version of the program knows, returns the key.
    ///
    /// In the catalogue, `{name}` is a value, backticks enclose code, and `|` separates the forms for one and for several `n`.
    #[must_use]
    pub fn text(&self, language: Language) -> Text {
        let Some(template) = CATALOGUE.get(&self.key) else {
            return Text::code(&self.key);
        };
        let is_one = match self.values.get("n") {
            Some(Value::Number(n)) => *n == 1 || (*n == 0 && language == Language::French),
            _ => false,
        };
        let mut forms = template.of(language).split('|');
        let form = if is_one {
            forms.next()
        } else {
            forms.next_back()
        };
        let mut text = Text::default();
        for (position, part) in form.unwrap_or_default().split('`').enumerate() {
            let is_code = position % 2 == 1;
            for (position, word) in part.split(['{', '}']).enumerate() {
                match self.values.get(word).filter(|_| position % 2 == 1) {
                    Some(value) => text.push(
                        &value.text(language),
                        is_code || matches!(value, Value::Code(_)),
                    ),
                    None if language == Language::French && !is_code => {
                        text.push(&with_unbreakable_spaces(word), false)
                    }
                    None => text.push(word, is_code),
                }
            }
        }
        text
    }
}

impl Value {
    /// Returns a path as code, without the directory of a cache.
    pub(crate) fn path(path: &std::path::Path) -> Self {
        Self::code(store::backing::portable_path(path).display())
    }

    pub(crate) fn code(text: impl fmt::Display) -> Self {
        Self::Code(text.to_string())
    }

    pub(crate) fn date(time: Timestamp) -> Self {
        Self::Date(rfc_3339(time))
    }

    /// Returns the value as machines read it.
    #[must_use]
    pub fn json(&self) -> serde_json::Value {
        match self {
            Self::Text(text) | Self::Code(text) | Self::Time(text) | Self::Date(text) => {
                text.as_str().into()
            }
            Self::Number(number) => (*number).into(),
            Self::Decimal(number) | Self::Seconds(number) => (*number).into(),
            Self::Hours(hours) => format!("{hours}h").into(),
        }
    }

    pub(crate) fn text(&self, language: Language) -> String {
        let counted = |key: &str, n: i64| {
            message!(key, n = n.unsigned_abs())
                .text(language)
                .to_string()
        };
        match self {
            Self::Text(text) | Self::Code(text) => text.clone(),
            Self::Number(number) => number.to_string(),
            Self::Decimal(number) => {
                // Round up: a small share must not look like none.
                let rounded = (number * 100.0 - 1e-9).ceil().abs() / 100.0;
                rounded
                    .to_string()
                    .replace('.', &language.say("format.decimal-mark"))
            }
            Self::Seconds(seconds) => {
                let units = [(3600.0, "h"), (60.0, "min")];
                let (size, unit) = units
                    .into_iter()
                    .find(|(size, _)| seconds >= size)
                    .unwrap_or((1.0, "s"));
                format!("{} {unit}", Self::Decimal(seconds / size).text(language))
            }
            Self::Hours(hours) if hours % 24 == 0 => counted("format.days", hours / 24),
            Self::Hours(hours) => counted("format.hours", *hours),
            Self::Time(time) | Self::Date(time) => {
                let Ok(time) = time
                    .parse::<Timestamp>()
                    .map(|time| time.to_zoned(TimeZone::UTC))
                else {
                    return time.clone();
                };
                let months = language.say("format.months");
                let month = months
                    .split(' ')
                    .nth(time.month() as usize - 1)
                    .unwrap_or_default();
                let day = match time.day() {
                    1 => language.say("format.first-day"),
                    day => day.to_string(),
                };
                let date = format!("{day} {month} {}", time.year());
                match self {
                    Self::Time(_) => format!("{date}, {} UTC", time.strftime("%H:%M")),
                    _ => date,
                }
            }
        }
    }
}

impl Text {
    #[must_use]
    pub fn plain(text: &str) -> Self {
        let mut new = Self::default();
        new.push(text, false);
        new
    }

    #[must_use]
    pub fn code(text: &str) -> Self {
        let mut new = Self::default();
        new.push(text, true);
        new
    }

    #[must_use]
    pub fn capitalized(mut self) -> Self {
        if let Some(Span {
            text,
            is_code: false,
        }) = self.0.first_mut()
        {
            let mut rest = text.chars();
            *text = rest
                .next()
                .into_iter()
                .flat_map(char::to_uppercase)
                .chain(rest)
                .collect();
        }
        self
    }

    fn push(&mut self, text: &str, is_code: bool) {
        let is_hidden = |c: char| {
            c.is_control()
                || matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
        };
        let text = text.replace(is_hidden, "\u{fffd}");
        match self.0.last_mut() {
            Some(last) if last.is_code == is_code => last.text += &text,
            _ if text.is_empty() => {}
            _ => self.0.push(Span { text, is_code }),
        }
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|span| f.write_str(&span.text))
    }
}

macro_rules! values {
    ($($type:ty: |$name:ident| $value:expr;)*) => {
        $(impl From<$type> for Value {
            fn from($name: $type) -> Self {
                $value
            }
        })*
    };
}

values! {
    &str: |text| Self::Text(text.to_owned());
    String: |text| Self::Text(text);
    u64: |number| Self::Number(number);
    usize: |number| Self::Number(number as u64);
    f64: |number| Self::Decimal(number);
    Duration: |time| Self::Seconds(time.as_secs_f64());
    Cid: |cid| Self::code(cid);
    Timestamp: |time| Self::Time(rfc_3339(time));
    Limit: |limit| Self::Hours(limit.hours);
}

/// Formats a time in whole seconds.
pub(crate) fn rfc_3339(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// French has a space before these marks, where a line must not end.
fn with_unbreakable_spaces(text: &str) -> String {
    [":", ";", "?", "%"]
        .iter()
        .fold(text.to_owned(), |text, mark| {
            text.replace(&format!(" {mark}"), &format!("\u{a0}{mark}"))
        })
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fs, path::Path};

    use super::*;

    fn sources(directory: &Path) -> String {
        let paths = fs::read_dir(directory)
            .expect("reads")
            .map(|entry| entry.expect("reads").path());
        paths
            .map(|path| match path.is_dir() {
                true => sources(&path),
                false => fs::read_to_string(path).expect("reads"),
            })
            .collect()
    }

    #[test]
    fn both_languages_use_the_same_values() {
        let names = |text: &str| -> BTreeSet<String> {
            text.split(['{', '}'])
                .skip(1)
                .step_by(2)
                .map(str::to_owned)
                .collect()
        };
        for (key, Translations { en, fr }) in CATALOGUE.iter() {
            assert_eq!(names(en), names(fr), "{key}");
            assert!(!en.is_empty() && !fr.is_empty(), "{key}");
        }
    }

    #[test]
    fn catalogue_has_exactly_the_keys_in_the_code() {
        let code = sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
        let areas: BTreeSet<_> = CATALOGUE
            .keys()
            .filter_map(|key| key.split('.').next())
            .collect();
        let is_key = |word: &&str| {
            word.split_once('.').is_some_and(|(area, rest)| {
                areas.contains(area) && !["", "css", "txt"].contains(&rest)
            }) && word
                .chars()
                .all(|c| c.is_ascii_lowercase() || ".-".contains(c))
        };
        let used: BTreeSet<&str> = code.split('"').filter(is_key).collect();
        // Other tests check the keys that the code builds.
        let is_built = |key: &&str| {
            "check. consequence. problem. question. request. status."
                .split(' ')
                .any(|start| key.starts_with(start))
        };
        let known: BTreeSet<&str> = CATALOGUE
            .keys()
            .map(String::as_str)
            .filter(|key| !is_built(key))
            .collect();
        assert_eq!(Vec::from_iter(used.symmetric_difference(&known)), [&""; 0]);
    }

    #[test]
    fn values_cannot_change_the_sentence() {
        let hostile = message!("report.changes.since", date = "`{date}|\n\u{202e}");
        assert_eq!(
            hostile.text(Language::English),
            Text::plain("Since `{date}|\u{fffd}\u{fffd}.")
        );
    }

    #[test]
    fn values_have_the_form_of_each_language() {
        let both = |value: Value| {
            [Language::English, Language::French].map(|language| value.text(language))
        };
        assert_eq!(both(Value::Hours(24)), ["1 day", "1 jour"]);
        assert_eq!(both(Value::Hours(26)), ["26 hours", "26 heures"]);
        assert_eq!(both(Value::Decimal(0.0001)), ["0.01", "0,01"]);
        assert_eq!(both(Value::Decimal(0.0)), ["0", "0"]);
        assert_eq!(
            both(Value::Date("2027-08-02T23:59:59Z".to_owned())),
            ["2 August 2027", "2 août 2027"]
        );
    }
}
