//! Reads the rows of a table, and summarises the values of each column.

use std::collections::BTreeMap;

use tables::{
    database::Scan,
    schema::Table,
    values::{Type, TypeKind},
};

use super::{
    document::{Content, Scope},
    leaks::Findings,
    words,
};
use crate::anonymize::batch::check_memory;
use owners::{
    PrivacyError,
    detect::{column_name::has_word, form::Form},
    input::{Input, Row},
    json::{Json, Step},
    model::{
        names,
        secrets::{is_secret_member, without_secrets},
    },
    schema::{Array, hstore},
};

/// Maximum number of keys of settings that a draft tells apart.
const KEYS_MAX: usize = 500;

#[derive(Default)]
pub(super) struct ColumnProfile {
    pub(super) content: Content,
    pub(super) settings: Option<Settings>,
}

/// Keys of a column with the values of settings.
pub(super) struct Settings {
    pub(super) key_column: String,
    keys: BTreeMap<String, Setting>,
}

#[derive(Clone, Copy)]
struct Setting {
    /// The key names a secret or personal data.
    is_private: bool,
    /// All values with this key can stay.
    is_harmless: bool,
}

/// Summarises the columns of tables that have the same ones as `first`, in its order. The profiles of others than `columns` stay empty.
/// `limit` applies to each table.
pub(super) fn read(
    input: &mut Input<'_>,
    first: &Table,
    tables: &[&Table],
    columns: &[usize],
    limit: Option<u64>,
    findings: Option<&Findings<'_>>,
) -> Result<Vec<ColumnProfile>, PrivacyError> {
    let keys: Vec<Option<usize>> = (0..first.columns.len())
        .map(|column| key_column(first, column))
        .collect();
    let profile = |key: &Option<usize>| ColumnProfile {
        content: Content::default(),
        settings: key.map(|key| Settings {
            key_column: first.columns[key].name.clone(),
            keys: BTreeMap::new(),
        }),
    };
    let (mut profiles, mut fields) = (keys.iter().map(profile).collect::<Vec<_>>(), Vec::new());
    for &table in tables {
        let positions: Vec<usize> = (0..first.columns.len())
            .map(|column| same_column(first, column, table))
            .collect();
        let scan = Scan {
            limit,
            ..Scan::all(table.index)
        };
        input.lines(scan, |number, line| {
            check_memory(table, number, line)?;
            let row = Row::split(table, number, line, &mut fields)?;
            for &column in columns {
                let (profile, domain) = (&mut profiles[column], &first.columns[column].domain);
                if is_typed(domain) && findings.is_none() && profile.content.values.has_sample() {
                    continue;
                }
                let Some(value) = row.value(positions[column])? else {
                    continue;
                };
                let mut is_private = false;
                if let Some((settings, key)) = profile.settings.as_mut().zip(keys[column])
                    && let Some(key) = row.value(positions[key])?
                {
                    is_private = settings.add(&key.text, &value.text, Scope::new(findings, false));
                }
                let scope = Scope::new(findings, is_private);
                add(&mut profile.content, domain, &value.text, scope);
            }
            Ok(())
        })?;
    }
    Ok(profiles)
}

/// Returns the position in `other` of a column of `table`. Partitions can have another order.
pub(super) fn same_column(table: &Table, column: usize, other: &Table) -> usize {
    let name = &table.columns[column].name;
    match other.columns.get(column) {
        Some(same) if same.name == *name => column,
        _ => other.column(name).unwrap_or(column),
    }
}

/// Returns true if the type leaves no room for text.
pub(super) fn is_typed(domain: &Type) -> bool {
    !(domain.is_text() || domain.kind == TypeKind::Json || domain.is_array() || domain.is_opaque())
}

fn add(content: &mut Content, domain: &Type, text: &str, scope: Scope<'_>) {
    if domain.is_map() {
        content.add(&hstore::to_json(text).unwrap_or_default(), scope);
    } else if let Some((element, array)) = domain.element.as_deref().zip(Array::parse(text)) {
        for text in array.elements() {
            add(content, element, text, scope);
        }
    } else if is_typed(domain) {
        content.values.add_typed(domain.without_padding(text));
        content.values.add_hits(text, scope.hits(text));
        // SQLite accepts text in any column.
        if !domain.is_strict && text.contains(['@', ' ']) && Form::of(text.trim()).identifies() {
            content.values.add(text);
        }
    } else if domain.is_opaque() {
        // Vectors and ranges only look like JSON.
        content.values.add(text);
        content.values.add_hits(text, scope.hits(text));
    } else {
        content.add(domain.without_padding(text), scope);
    }
}

/// Returns the column that says what a column such as `value` holds in each row.
fn key_column(table: &Table, column: usize) -> Option<usize> {
    let own = &table.columns[column];
    let own_words = names::words(&own.name);
    let (last, start) = own_words.split_last()?;
    if !has_word("value val v", last) || is_typed(&own.domain) {
        return None;
    }
    words::SETTING_KEYS.split(' ').find_map(|wanted| {
        table.columns.iter().position(|other| {
            let words = names::words(&other.name);
            other.domain.is_text()
                && words.split_last().is_some_and(|(last, other_start)| {
                    last == wanted && (other_start == start || start.is_empty())
                })
        })
    })
}

impl Settings {
    /// Returns true if the key makes the value secret or personal.
    fn add(&mut self, key: &str, value: &str, scope: Scope<'_>) -> bool {
        let known = self.keys.get(key).copied();
        let mut setting = known.unwrap_or_else(|| Setting {
            is_private: words::is_private(key),
            is_harmless: !key.trim().is_empty()
                && matches!(Form::of(key.trim()), Form::Word | Form::Label)
                && scope.hits(key).is_empty(),
        });
        let is_plain = is_harmless(value, setting.is_private);
        let label = value.trim_matches(['"', ' ']);
        let is_choice =
            || !setting.is_private && words::names_choice(key) && Form::of(label) == Form::Label;
        setting.is_harmless = setting.is_harmless
            && (is_plain || is_choice())
            && scope.hits(value).iter().all(|hit| hit.is_harmless());
        if known.is_some() || self.keys.len() < KEYS_MAX {
            self.keys.insert(key.to_owned(), setting);
        }
        !is_plain && (setting.is_private || is_long_number(label) || has_private_member(value))
    }

    /// Returns the keys whose values can stay.
    pub(super) fn harmless_keys(&self) -> Vec<String> {
        let harmless = self.keys.iter().filter(|(_, setting)| setting.is_harmless);
        harmless.map(|(key, _)| key.clone()).collect()
    }
}

/// Returns true for a number that can be a code. Limits and durations are usually round.
fn is_long_number(text: &str) -> bool {
    text.len() >= 6 && text.bytes().all(|byte| byte.is_ascii_digit()) && !text.ends_with("00")
}

fn has_private_member(value: &str) -> bool {
    let mut found = false;
    if let Some(json) = Json::parse(value) {
        json.scalars(&mut Vec::new(), &mut |place, _| {
            found |= matches!(place.last(), Some(Step::Member(name)) if words::is_private(name) && !is_secret_member(name));
        });
    }
    found
}

fn is_harmless(value: &str, is_private: bool) -> bool {
    let is_plain = |text: &str, is_private: bool| match text.trim() {
        "" => true,
        text if is_long_number(text) => false,
        // A schedule of cron.
        text if text.contains('*')
            && text.bytes().all(|byte| b"0123456789 *,/-".contains(&byte)) =>
        {
            !is_private
        }
        text => match Form::of(text) {
            Form::Truth => true,
            Form::Url => !is_private && !text.contains("hook"),
            Form::Number | Form::Date | Form::Word => !is_private,
            _ => false,
        },
    };
    let Some(json) = Json::parse(value) else {
        return is_plain(value, is_private);
    };
    let mut is_harmless = without_secrets(value).is_none();
    json.scalars(&mut Vec::new(), &mut |place, value| {
        let names_private =
            |step: &Step<'_>| matches!(step, Step::Member(name) if words::is_private(name));
        is_harmless &= !place.iter().any(Step::may_hold_data)
            && is_plain(&value.text, is_private || place.iter().any(names_private));
    });
    is_harmless
}
