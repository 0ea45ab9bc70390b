//! Connects the rules that read dates and numbers with the spelling of their columns.

use tables::rows::{Value, ValueKind};

use super::Transformer;
use owners::{
    Problem,
    json::Json,
    schema::starts_with_date,
    spelling::{DateStyle, Number, NumberStyle, Style},
};

impl Transformer {
    /// Returns true if the results depend on [`Transformer::observe`].
    pub(crate) fn reads_spellings(&self) -> bool {
        match self {
            Self::Noise(_) | Self::ShiftDate(_) => true,
            Self::Generalize(generalize) => generalize.reads_dates() || generalize.reads_numbers(),
            _ => false,
        }
    }

    /// Learns from a value how its column writes dates or numbers. `row` is its position from 1.
    pub(crate) fn observe(&mut self, value: &Value<'_>, row: u64) {
        match self {
            Self::Noise(noise) => observe_number(&mut noise.style, value),
            Self::ShiftDate(shift) => observe_date(&mut shift.style, value, row),
            Self::Generalize(generalize) if generalize.reads_dates() => {
                observe_date(&mut generalize.style.dates, value, row)
            }
            Self::Generalize(generalize) if generalize.reads_numbers() => {
                observe_number(&mut generalize.style.numbers, value)
            }
            Self::Json(rules) => match Json::parse(&value.text) {
                Some(json) => json.scalars(&mut Vec::new(), &mut |place, value| {
                    if let Some(rule) = rules.rule_for_mut(place) {
                        rule.transformer.observe(value, row);
                    }
                }),
                None => {
                    if let Some(rule) = &mut rules.invalid {
                        rule.transformer.observe(value, row);
                    }
                }
            },
            Self::Elements(elements) => {
                let mut parts = Vec::new();
                elements.each(&value.text, &mut |part| parts.push(part.to_owned()));
                for part in parts {
                    elements.rule.transformer.observe(&Value::text(part), row);
                }
            }
            _ => {}
        }
    }

    pub(crate) fn style(&self) -> Style {
        match self {
            Self::Noise(noise) => Style {
                numbers: noise.style,
                ..Style::default()
            },
            Self::ShiftDate(shift) => Style {
                dates: shift.style,
                ..Style::default()
            },
            Self::Generalize(generalize) => generalize.style,
            _ => Style::default(),
        }
    }

    /// Returns a value with the dates and numbers that this rule reads as programs write them. Returns `None` if they are so already.
    pub(crate) fn plain_spelling(&self, value: &Value<'_>) -> Option<String> {
        let plain = match self {
            Self::Noise(noise) => plain_number(&noise.style, value),
            Self::ShiftDate(shift) => plain_date(&shift.style, &value.text),
            Self::Generalize(generalize) if generalize.reads_dates() => {
                plain_date(&generalize.style.dates, &value.text)
            }
            Self::Generalize(generalize) if generalize.reads_numbers() => {
                plain_number(&generalize.style.numbers, value)
            }
            Self::Json(rules) => {
                let mut text = value.text.to_string();
                Json::parse(&value.text)?.scalars(&mut Vec::new(), &mut |place, value| {
                    let rule = rules.rule_for(place);
                    if let Some(plain) =
                        rule.and_then(|rule| rule.transformer.plain_spelling(value))
                    {
                        let old = format!("\"{}\"", value.text);
                        text = text.replacen(&old, &format!("\"{plain}\""), 1);
                    }
                });
                Some(text)
            }
            _ => None,
        };
        plain.filter(|plain| *plain != value.text)
    }
}

/// Reads a number, or returns `None`. A number of JSON or SQL is plain, whatever the texts beside it look like.
pub(super) fn read_number<'v>(
    style: &NumberStyle,
    kind: ValueKind,
    text: &'v str,
) -> Result<Option<Number<'v>>, Problem> {
    match kind {
        ValueKind::Text => style.read(text),
        _ => Ok(Number::from_plain(text)),
    }
}

fn observe_number(style: &mut NumberStyle, value: &Value<'_>) {
    if value.kind == ValueKind::Text {
        style.observe(&value.text);
    }
}

fn observe_date(style: &mut DateStyle, value: &Value<'_>, row: u64) {
    if !starts_with_date(&value.text) {
        style.observe(&value.text, row);
    }
}

fn plain_number(style: &NumberStyle, value: &Value<'_>) -> Option<String> {
    let number = read_number(style, value.kind, &value.text).ok()??;
    Some(number.plain.into_owned())
}

fn plain_date(style: &DateStyle, text: &str) -> Option<String> {
    if starts_with_date(text) {
        return None;
    }
    let written = style.parse(text)?;
    Some(format!("{}{}", style.read(&written)?, written.time()))
}
