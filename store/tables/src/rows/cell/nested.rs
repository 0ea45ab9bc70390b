//! Writes JSON again in a fixed style, which does not depend on the spaces, escapes and spelling of its text.

use std::ops::Range;

use super::{Cursor, Stop, cursor::DEPTH_MAX, put_string};
use crate::values::{Decimal, Value};

/// Maximum number of levels that every common parser takes, also within a row.
const COMMON_DEPTH_MAX: usize = 90;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// No spaces, and numbers without exponents and trailing zeros.
    Compact,
    /// Compact JSON with a space after each comma and colon.
    Spaced,
    /// No spaces, and numbers as they are.
    OneLine,
}

/// Buffers for rewriting values.
#[derive(Debug, Default)]
pub struct Rewriter {
    text: Vec<u8>,
    out: Vec<u8>,
    /// Places in `out` of the names in all open objects.
    names: Vec<Range<usize>>,
    /// True until a part is found that other programs could change. False from the start if nobody asks.
    is_stable: bool,
}

impl Rewriter {
    /// Returns an array or an object in a style.
    pub fn rewrite(&mut self, json: &str, style: Style) -> Result<&[u8], Stop> {
        self.is_stable = false;
        self.all(json, style)?;
        Ok(&self.out)
    }

    /// Returns true if [`Rewriter::rewrite`] restores the text of a value, also after another program has reformatted it.
    pub fn is_stable(&mut self, json: &str, style: Style) -> bool {
        self.is_stable = true;
        self.all(json, style).is_ok() && self.is_stable && self.out == json.as_bytes()
    }

    fn all(&mut self, json: &str, style: Style) -> Result<(), Stop> {
        self.out.clear();
        self.names.clear();
        // The cursor needs a byte after a word.
        match json {
            "true" | "false" | "null" => self.out.extend_from_slice(json.as_bytes()),
            _ if !json.starts_with(['[', '{', '"']) => self.number(json, style)?,
            _ => self.value(&mut Cursor::new(json, 1), style, 0)?,
        }
        Ok(())
    }

    fn value(&mut self, cursor: &mut Cursor<'_>, style: Style, depth: usize) -> Result<(), Stop> {
        let (start, end) = match cursor.peek()? {
            b'[' | b'{' if depth == DEPTH_MAX => return Err(Stop::malformed("too many levels")),
            b'[' => (b'[', b']'),
            b'{' => (b'{', b'}'),
            b'"' => return self.string(cursor),
            _ => {
                let start = cursor.at;
                return match cursor.untagged_cell(&mut Vec::new())? {
                    Value::Decimal(number) => self.number(number, style),
                    _ => {
                        self.out.extend_from_slice(cursor.since(start).as_bytes());
                        Ok(())
                    }
                };
            }
        };
        cursor.at += 1;
        self.is_stable &= depth < COMMON_DEPTH_MAX;
        self.out.push(start);
        let space = (style == Style::Spaced).then_some(b' ');
        let (first_name, mut is_first) = (self.names.len(), true);
        while cursor.next_element(is_first, end)? {
            if !std::mem::take(&mut is_first) {
                self.out.push(b',');
                self.out.extend(space);
            }
            if start == b'{' {
                let name_start = self.out.len();
                self.string(cursor)?;
                self.names.push(name_start..self.out.len());
                cursor.expect(b':')?;
                self.out.push(b':');
                self.out.extend(space);
            }
            self.value(cursor, style, depth + 1)?;
        }
        self.out.push(end);
        self.is_stable = self.is_stable && !self.repeats_name(first_name);
        self.names.truncate(first_name);
        Ok(())
    }

    fn string(&mut self, cursor: &mut Cursor<'_>) -> Result<(), Stop> {
        put_string(cursor.string(&mut self.text)?, &mut self.out);
        Ok(())
    }

    fn number(&mut self, text: &str, style: Style) -> Result<(), Stop> {
        let text = text.as_bytes();
        let number = Decimal::parse(text).ok_or_else(|| Stop::malformed("expected a value"))?;
        self.is_stable = self.is_stable && number.fits_double();
        match style {
            Style::OneLine => self.out.extend_from_slice(text),
            Style::Compact | Style::Spaced => number.put_plain(0, &mut self.out),
        }
        Ok(())
    }

    /// Returns true if a name appears twice in the object that has just ended.
    fn repeats_name(&mut self, first: usize) -> bool {
        let name = |place: &Range<usize>| &self.out[place.clone()];
        let names = &mut self.names[first..];
        names.sort_unstable_by(|a, b| name(a).cmp(name(b)));
        names
            .windows(2)
            .any(|pair| name(&pair[0]) == name(&pair[1]))
    }
}
