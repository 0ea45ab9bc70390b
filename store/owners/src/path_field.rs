//! A column in a pattern, such as `{settings.value|after=file://}`, and the paths in its values.

use percent_encoding::percent_decode_str;
use serde_json::Value as Json;
use tables::rows::Array;

/// Start of the text that an erasure writes into a column that refuses NULL.
pub const ERASED: &str = "erased";

/// Returns true for such a text. The erasure has deleted the file that the column named.
pub fn is_erased(value: &str) -> bool {
    value.split('-').next() == Some(ERASED)
}

#[derive(Clone, Debug, Default)]
pub struct Field {
    pub column: String,
    /// Name of the members of JSON objects that have the paths.
    key: Option<String>,
    /// Text with which the values that name files begin.
    prefix: String,
    is_url: bool,
    /// The number 7 stands for `000/000/007`.
    is_partitioned: bool,
    pub is_optional: bool,
}

impl Field {
    /// Reads the text between the braces. Returns the name of the table too.
    pub fn parse(text: &str) -> Result<(&str, Self), String> {
        let mut words = text.split('|');
        let name = words.next().unwrap_or_default();
        let (table, column) = name
            .rsplit_once('.')
            .ok_or_else(|| format!("it has the unknown name {name:?}"))?;
        let mut field = Self {
            column: column.to_owned(),
            ..Self::default()
        };
        for word in words {
            match word.split_once('=').unwrap_or((word, "")) {
                ("key", key) if !key.is_empty() => field.key = Some(key.to_owned()),
                (kind @ ("after" | "url"), prefix)
                    if !prefix.is_empty() && field.prefix.is_empty() =>
                {
                    prefix.clone_into(&mut field.prefix);
                    field.is_url = kind == "url";
                }
                ("partition", "") => field.is_partitioned = true,
                ("optional", "") => field.is_optional = true,
                _ => {
                    return Err(format!(
                        "{word:?} is invalid; a column takes after=TEXT or url=START, key=NAME, partition and optional"
                    ));
                }
            }
        }
        Ok((table, field))
    }

    /// Returns the paths in a value. None of them is empty.
    pub fn paths(&self, value: &str) -> Vec<String> {
        let path = |text: String| {
            let rest = self.without_prefix(&text)?;
            if self.is_url {
                Some(decode_url(rest))
            } else if self.is_partitioned {
                Some(partitioned(rest))
            } else {
                Some(rest.to_owned())
            }
        };
        self.texts(value)
            .filter_map(path)
            .filter(|path| !path.is_empty())
            .collect()
    }

    /// Returns the value with a folder before each relative path. All other bytes stay.
    pub fn moved(&self, value: &str, folder: &str) -> String {
        self.with_paths(value, |path| format!("{folder}/{path}"))
    }

    /// Returns true if one of the [`texts`] of a value is a path of this field.
    pub fn describes(&self, key: Option<&str>, text: &str) -> bool {
        (self.key.is_none() || self.key.as_deref() == key)
            && self.without_prefix(text).is_some_and(|rest| !is_url(rest))
    }

    /// Returns the value with each relative path changed. A path keeps the escapes and the query of its URL.
    pub(crate) fn with_paths(&self, value: &str, change: impl Fn(&str) -> String) -> String {
        let moved = |text: &str| match self.without_prefix(text) {
            Some(rest)
                if !rest.is_empty()
                    && !rest.starts_with('/')
                    && !rest.contains("://")
                    && !self.is_partitioned =>
            {
                format!("{}{}", &text[..text.len() - rest.len()], change(rest))
            }
            _ => text.to_owned(),
        };
        if json(value).is_some() {
            return change_strings(value, self.key.as_deref(), moved);
        }
        match Array::parse(value) {
            _ if self.key.is_some() => value.to_owned(),
            Some(array) => array
                .map(|text| Ok::<_, ()>(Some(moved(text).into())))
                .expect("no change fails"),
            None => moved(value),
        }
    }

    fn texts(&self, value: &str) -> impl Iterator<Item = String> {
        let all = texts(value).into_iter();
        all.filter(|(key, _)| self.key.is_none() || *key == self.key)
            .map(|(_, text)| text)
    }

    fn without_prefix<'t>(&self, text: &'t str) -> Option<&'t str> {
        let mut rest = text;
        if self.is_url && self.prefix.starts_with('/') && is_url(text) {
            let (_, address) = text.split_once("://")?;
            rest = &address[address.find('/')?..];
        }
        // A plan saves a pattern as a path, in which `//` becomes `/`.
        for (at, piece) in self.prefix.split_inclusive('/').enumerate() {
            if at == 0 || piece != "/" {
                rest = rest.strip_prefix(piece)?;
            }
            if piece.ends_with('/') {
                rest = rest.trim_start_matches('/');
            }
        }
        Some(rest)
    }
}

/// Returns the strings in JSON with the names of their members, the elements of an array, or else the value itself.
pub fn texts(value: &str) -> Vec<(Option<String>, String)> {
    let mut found = Vec::new();
    if let Some(json) = json(value) {
        add_strings(json, None, &mut found);
    } else if let Some(array) = Array::parse(value) {
        found.extend(array.elements().map(|text| (None, text.to_owned())));
    } else {
        found.push((None, value.to_owned()));
    }
    found
}

pub(crate) fn is_url(text: &str) -> bool {
    text.starts_with("https://") || text.starts_with("http://")
}

/// Removes the query and the escapes.
pub(crate) fn decode_url(text: &str) -> String {
    let path = text.split(['?', '#']).next().unwrap_or_default();
    percent_decode_str(path).decode_utf8_lossy().into_owned()
}

/// Returns the folders of Paperclip's `:id_partition`.
pub fn partitioned(id: &str) -> String {
    let characters = Vec::from_iter(format!("{id:0>9}").chars());
    Vec::from_iter(characters.chunks(3).take(3).map(String::from_iter)).join("/")
}

fn json(value: &str) -> Option<Json> {
    let may_be_json = value.starts_with(['[', '{', '"']) || value == "null";
    may_be_json.then(|| serde_json::from_str(value).ok())?
}

/// The parser has limited the depth.
fn add_strings(json: Json, key: Option<&str>, found: &mut Vec<(Option<String>, String)>) {
    match json {
        Json::String(text) => found.push((key.map(str::to_owned), text)),
        Json::Array(items) => {
            for item in items {
                add_strings(item, key, found);
            }
        }
        Json::Object(members) => {
            for (name, member) in members {
                add_strings(member, Some(&name), found);
            }
        }
        _ => {}
    }
}

/// Changes the strings of valid JSON: all, or those in the members with a name.
fn change_strings(json: &str, key: Option<&str>, change: impl Fn(&str) -> String) -> String {
    let mut changed = String::new();
    let mut names: Vec<Option<String>> = Vec::new();
    let mut name = None;
    let mut rest = json;
    while let Some(first) = rest.chars().next() {
        let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
        if first == '"'
            && let Some(Ok(text)) = strings.next()
        {
            let (quoted, after) = rest.split_at(strings.byte_offset());
            let new = change(&text);
            if after.trim_start().starts_with(':') {
                name = Some(text);
                changed += quoted;
            } else if new != text && (key.is_none() || key == name.as_deref()) {
                changed += &Json::String(new).to_string();
            } else {
                changed += quoted;
            }
            rest = after;
            continue;
        }
        match first {
            '{' => names.push(name.take()),
            '}' => name = names.pop().flatten(),
            _ => {}
        }
        changed.push(first);
        rest = &rest[first.len_utf8()..];
    }
    changed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_and_moves_the_paths_in_a_value() {
        for (options, value, paths, moved) in [
            ("", "", "", ""),
            ("", "[draft] a.pdf", "[draft] a.pdf", "n/[draft] a.pdf"),
            ("", "{a,\"b c\",NULL}", "a+b c", "{n/a,\"n/b c\",NULL}"),
            ("", r#"["a\/b", ""]"#, "a/b", r#"["n/a/b", ""]"#),
            (
                "|key=id",
                r#"{"id": ["a"], "name": "a"}"#,
                "a",
                r#"{"id": ["n/a"], "name": "a"}"#,
            ),
            ("|after=file://", "file://a", "a", "file://n/a"),
            ("|after=file:/", "file://a", "a", "file://n/a"),
            ("|after=file://", "True", "", "True"),
            (
                "|url=/m/",
                "https://h/m/a%20b?v=1",
                "a b",
                "https://h/m/n/a%20b?v=1",
            ),
            ("|url=https://h/", "https://other/a", "", "https://other/a"),
            ("|partition", "1234", "000/001/234", "1234"),
        ] {
            let field = Field::parse(&format!("t.c{options}")).expect("is valid").1;
            assert_eq!(field.paths(value).join("+"), paths);
            assert_eq!(field.moved(value, "n"), moved);
        }
    }
}
