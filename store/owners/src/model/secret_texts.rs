//! Removes secrets from text: from URLs, forms, YAML, headers and serialised PHP, and tokens with a well-known beginning.

use std::{ops::Range, sync::LazyLock};

use regex::Regex;
use tables::rows::Value;

use crate::{detect::column_name::has_word, json::Json, model::secrets::is_secret_member};

/// Names that are secrets only in the query of a URL.
const PARAMETERS: &str = "key sig signature";

static ASSIGNMENT: LazyLock<Regex> = LazyLock::new(|| pattern(r"([?&]?)([\w.\[\]%-]+)="));
static ASSIGNED: LazyLock<Regex> = LazyLock::new(|| pattern(r#"^(?:"[^"]*"|'[^']*'|[^&\s"<>]+)"#));
static ENTRY: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"(?mR)^([ \t]*(?:- +)?)["']?(:?[\w.-]+)["']?:(?:[ \t]+|$)(.*)$"#));
static PHP_NAME: LazyLock<Regex> = LazyLock::new(|| pattern(r#"s:[0-9]+:"([^"]{1,80})";"#));
static PHP_PART: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r#"^(?:s:([0-9]+):"|(?:a|O:[0-9]+:"[^"]*"):[0-9]+:\{|[idbrR]:[^;]*;|N;|\})"#)
});
/// Each alternative has one group, which is the secret.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"(?x)
          \b((?:[sr]k_(?:live|test)_|whsec_|gh[pousr]_|github_pat_|glpat-|xox[abeprs]-)[\w-]+)
        | \b(eyJ[\w-]+\.[\w-]+\.[\w-]*)
        | \b[Bb]earer\x20+([0-9A-Za-z_.~+/=-]{20,}|[A-Za-z][\w.~+/=-]*[0-9][\w.~+/=-]*|[0-9]+[A-Za-z][\w.~+/=-]{4,})
        | ://[^\s/:@,?]*:([^\s/@]+)@",
    )
});

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is well-formed")
}

/// Removes the secrets from a text, or from the strings in it if it is JSON. Returns `None` if it has none.
#[must_use]
pub fn without_secrets(text: &str) -> Option<String> {
    let trimmed = text.trim_start();
    if trimmed.starts_with(['{', '[', '"'])
        && let Some(mut json) = Json::parse(trimmed)
    {
        return in_json(&mut json).then(|| json.to_text());
    }
    let mut cleaned: Option<String> = None;
    // The lengths in serialised PHP are right only before any other change.
    for (find, replacement) in [
        (in_php as fn(&str) -> Vec<Range<usize>>, "N;"),
        (in_entries, ""),
        (in_assignments, ""),
        (tokens, ""),
    ] {
        let text = cleaned.as_deref().unwrap_or(text);
        let (mut rest, mut end) = (String::new(), 0);
        for range in find(text) {
            rest.extend([&text[end..range.start], replacement]);
            end = range.end;
        }
        if end > 0 {
            cleaned = Some(rest + &text[end..]);
        }
    }
    cleaned
}

/// Returns true if it removed something.
fn in_json(json: &mut Json<'_>) -> bool {
    let any = |found: bool, child: &mut Json<'_>| in_json(child) || found;
    match json {
        Json::Object(members) => members.iter_mut().map(|(_, child)| child).fold(false, any),
        Json::Array(elements) => elements.iter_mut().fold(false, any),
        Json::Scalar(value) => {
            let inner = value.as_ref().and_then(|own| without_secrets(&own.text));
            inner.map(|text| *value = Some(Value::text(text))).is_some()
        }
    }
}

/// Returns the place of the secret after each match of `names` that is not itself in a secret.
fn after_names(
    text: &str,
    names: &Regex,
    secret: impl Fn(&regex::Captures<'_>, usize) -> Option<Range<usize>>,
) -> Vec<Range<usize>> {
    let mut ranges: Vec<Range<usize>> = Vec::new();
    for found in names.captures_iter(text) {
        let whole = found.get(0).expect("it is the match").range();
        if ranges.last().is_none_or(|last| last.end <= whole.start) {
            ranges.extend(secret(&found, whole.end).filter(|range| !range.is_empty()));
        }
    }
    ranges
}

fn tokens(text: &str) -> Vec<Range<usize>> {
    after_names(text, &TOKEN, |found, _| {
        let secret = found.iter().skip(1).flatten().next()?;
        // A port and a query, as in `://host:8443?to=ann@corp.test`, only look like a password.
        let is_query = secret
            .as_str()
            .split_once('?')
            .is_some_and(|(port, query)| port.parse::<u16>().is_ok() && query.contains('='));
        (!is_query).then(|| secret.range())
    })
}

/// Finds the values in `name=value`.
fn in_assignments(text: &str) -> Vec<Range<usize>> {
    after_names(text, &ASSIGNMENT, |found, end| {
        let name = found[2].replace("%5B", "_").replace("%5D", "");
        let is_secret = is_secret_member(&name)
            || (!found[1].is_empty() && has_word(PARAMETERS, &name.to_lowercase()));
        let value = is_secret.then(|| ASSIGNED.find(&text[end..]))??;
        Some(end..end + value.end())
    })
}

/// Finds the values in lines such as `name: value`. A sentence after a plain word, as in `Password: I forgot it`, is prose.
fn in_entries(text: &str) -> Vec<Range<usize>> {
    after_names(text, &ENTRY, |found, mut end| {
        let (name, value) = (&found[2], found.get(3)?);
        if !is_secret_member(name) || matches!(value.as_str().trim(), "true" | "false") {
            return None;
        }
        let is_data = text.starts_with("---") || name.contains([':', '_', '-']);
        let mut words = value.as_str().split_whitespace();
        let first = words.next().unwrap_or_default();
        let is_value = words.next().is_none()
            || first.starts_with(['"', '\''])
            || first.contains('=')
            || has_word("Basic Bearer Digest Token", first);
        if is_data || first.starts_with(['|', '>']) {
            end += block_length(&text[end..], found[1].len(), first.is_empty());
        }
        (is_data || is_value).then_some(value.start()..end)
    })
}

/// Returns the length of the lines that continue a value of YAML. `rest` begins with the end of the line of its name.
fn block_length(rest: &str, depth: usize, can_be_list: bool) -> usize {
    let (mut length, mut position) = (0, 0);
    for line in rest.split_inclusive('\n') {
        let content = line.trim_start();
        let indent = line.len() - content.len();
        if !content.is_empty() {
            if indent <= depth && !(can_be_list && indent == depth && content.starts_with('-')) {
                break;
            }
            length = position + line.trim_end().len();
        }
        position += line.len();
    }
    length
}

/// Finds the values in `s:8:"password";s:3:"abc";`.
fn in_php(text: &str) -> Vec<Range<usize>> {
    after_names(text, &PHP_NAME, |found, end| {
        let rest = &text[end..];
        let is_secret = is_secret_member(&found[1])
            && PHP_PART.is_match(rest)
            && !rest.starts_with(['}', 'N'])
            && !is_in_list(&text[..end - found[0].len()], rest);
        // The end of a damaged value is unknown.
        is_secret.then(|| end..end + php_length(rest).unwrap_or(rest.len()))
    })
}

/// Returns true for the text around an element of a list, as in `i:0;s:8:"password";i:1;`.
fn is_in_list(before: &str, after: &str) -> bool {
    let next = after
        .strip_prefix("i:")
        .and_then(|rest| rest.split_once(';'));
    let own = next.and_then(|(index, _)| index.parse::<u32>().ok()?.checked_sub(1));
    own.is_some_and(|index| before.ends_with(&format!("i:{index};")))
}

/// Returns the length of the serialised value with which a text begins.
fn php_length(text: &str) -> Option<usize> {
    let (mut end, mut depth) = (0, 0_usize);
    loop {
        let part = PHP_PART.captures(&text[end..])?;
        end += part[0].len();
        if let Some(length) = part.get(1) {
            end = end.checked_add(length.as_str().parse().ok()?)?;
            end += text.get(end..)?.starts_with("\";").then_some(2)?;
        } else if part[0].ends_with('{') {
            depth += 1;
        } else if &part[0] == "}" {
            depth = depth.checked_sub(1)?;
        }
        if depth == 0 {
            return Some(end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_text_that_only_resembles_a_secret() {
        for (harmless, secret) in [
            (
                "https://h.test:8443?to=a@b.test",
                "https://ann:8443?x@b.test",
            ),
            ("https://h.test,mail:bob@h.test", "https://ann:b,b@h.test"),
            ("---\nshow_password: true", "---\npassword: truely"),
            (
                r#"a:2:{i:0;s:8:"password";i:1;N;}"#,
                r#"a:2:{s:1:"a";i:0;s:8:"password";i:4711;}"#,
            ),
        ] {
            assert_eq!(without_secrets(harmless), None);
            assert!(without_secrets(secret).is_some(), "{secret}");
        }
    }
}
