//! Arrays of PostgreSQL as text, such as `[0:1]={{a,"b c"},{NULL,""}}`.

use std::{borrow::Cow, ops::Range};

/// Maximum number of dimensions in PostgreSQL.
const DIMENSIONS_MAX: usize = 6;

/// Array of any dimension, as the server writes it.
#[derive(Clone, Debug)]
pub struct Array<'a> {
    text: &'a str,
    /// Elements other than NULL, each with its position in `text`.
    elements: Vec<(Range<usize>, Cow<'a, str>)>,
}

impl<'a> Array<'a> {
    /// Returns `None` if the text is malformed.
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        let mut at = match text.starts_with('[') {
            true => text.find(|c: char| !c.is_ascii_digit() && !"[]:-=".contains(c))?,
            false => 0,
        };
        let (mut elements, mut depth) = (Vec::new(), 0_usize);
        loop {
            let rest = &text[at..];
            let len = match rest.bytes().next()? {
                b'{' => {
                    (depth, at) = (depth + 1, at + 1);
                    continue;
                }
                _ if depth == 0 => return None,
                b'}' if text[..at].ends_with('{') => 0,
                b'"' => {
                    let (element, len) = read_quoted(rest)?;
                    elements.push((at..at + len, element));
                    len
                }
                _ => {
                    let len = rest.find([',', '{', '}', '"']).filter(|len| *len > 0)?;
                    let element = Some(&rest[..len]).filter(|element| *element != "NULL");
                    elements.extend(element.map(|element| (at..at + len, element.into())));
                    len
                }
            };
            at += len;
            while depth > 0 && text[at..].starts_with('}') {
                (depth, at) = (depth - 1, at + 1);
            }
            match text[at..].bytes().next() {
                None if depth == 0 => return Some(Self { text, elements }),
                Some(b',') if depth > 0 => at += 1,
                _ => return None,
            }
        }
    }

    /// Returns the elements other than NULL, of all dimensions.
    pub fn elements(&self) -> impl Iterator<Item = &str> {
        self.elements.iter().map(|(_, element)| &**element)
    }

    /// Returns the length of each dimension. An empty array has one of length 0.
    pub fn lengths(&self) -> Vec<usize> {
        let shape = self.map(|_| Ok::<_, ()>(None)).unwrap_or_default();
        let shape = shape.trim_start_matches(|c| c != '{');
        let depth = shape.bytes().take_while(|byte| *byte == b'{').count();
        // The first array of each dimension ends before the first run of that many braces.
        let count = |level: usize| {
            let first = shape.split(&"}".repeat(level)).next().unwrap_or_default();
            first.split(&("}".repeat(level - 1) + ",")).count()
        };
        match shape.contains("{}") {
            true => vec![0],
            false => (1..=depth.min(DIMENSIONS_MAX)).rev().map(count).collect(),
        }
    }

    /// Returns an array of the same shape, in which `change` has replaced each element other than NULL.
    ///
    /// # Errors
    /// Returns the first error of `change`.
    pub fn map<'s, E>(
        &'s self,
        mut change: impl FnMut(&'s str) -> Result<Option<Cow<'s, str>>, E>,
    ) -> Result<String, E> {
        let (mut out, mut at) = (String::with_capacity(self.text.len()), 0);
        for (span, element) in &self.elements {
            out.push_str(&self.text[at..span.start]);
            match change(element)? {
                None => out.push_str("NULL"),
                Some(new) if needs_quotes(&new) => write_quoted(&new, &mut out),
                Some(new) => out.push_str(&new),
            }
            at = span.end;
        }
        Ok(out + &self.text[at..])
    }
}

fn needs_quotes(element: &str) -> bool {
    element.is_empty()
        || element.eq_ignore_ascii_case("null")
        || (element.bytes()).any(|byte| byte <= b' ' || b"{},\"\\".contains(&byte))
}

/// Returns the content of the double quotes with which a text begins, and their length in bytes.
pub fn read_quoted(text: &str) -> Option<(Cow<'_, str>, usize)> {
    let inside = text.strip_prefix('"')?;
    let end = inside.find(['"', '\\'])?;
    if inside[end..].starts_with('"') {
        return Some((inside[..end].into(), end + 2));
    }
    let (mut content, mut chars) = (String::new(), inside.char_indices());
    loop {
        match chars.next()? {
            (end, '"') => return Some((content.into(), end + 2)),
            (_, '\\') => content.push(chars.next()?.1),
            (_, c) => content.push(c),
        }
    }
}

pub fn write_quoted(text: &str, out: &mut String) {
    out.push('"');
    for c in text.chars() {
        out.extend(matches!(c, '"' | '\\').then_some('\\'));
        out.push(c);
    }
    out.push('"');
}
