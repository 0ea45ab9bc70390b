//! Summary of all values of a column, or of a place in JSON, in bounded memory.

use std::collections::{BTreeMap, HashMap};

use super::leaks::Hit;
use owners::detect::form::Form;

/// Number of values that detection examines together, and their maximum length.
const SAMPLE_MAX: usize = 200;
const SAMPLED_LEN_MAX: usize = 1000;
/// Maximum number of different values that are counted. The list of all countries fits.
const DIFFERENT_MAX: usize = 300;
/// Maximum length in bytes of a value that is counted.
const COUNTED_LEN_MAX: usize = 200;
/// Number of values after which the forms of further ones do not matter, if most are unfit for a copy.
const SETTLED_MIN: u64 = 1000;

#[derive(Default)]
pub(super) struct Values {
    /// The first values. Empty texts count nowhere.
    pub(super) sample: Vec<String>,
    pub(super) count: u64,
    /// Number of values that JSON writes without quotes.
    pub(super) unquoted: u64,
    forms: [u64; Form::ALL.len()],
    unfit: u64,
    /// Form and number of each different value.
    pub(super) different: HashMap<String, (Form, u64)>,
    /// There are more short values than `different` has.
    pub(super) has_more: bool,
    /// Values with identifiers of other columns.
    pub(super) tainted: BTreeMap<String, Vec<Hit>>,
    pub(super) has_more_tainted: bool,
    /// Name of a member of JSON that makes the values secrets.
    pub(super) secret: Option<String>,
    /// The key of a setting makes one of the values secret or personal.
    pub(super) has_private_setting: bool,
}

impl Values {
    /// Adds a value whose form does not matter, such as a number or a date.
    pub(super) fn add_typed(&mut self, text: &str) {
        self.count += 1;
        if self.sample.len() < SAMPLE_MAX {
            self.sample
                .push(text.chars().take(SAMPLED_LEN_MAX).collect());
        }
    }

    pub(super) fn has_sample(&self) -> bool {
        self.sample.len() == SAMPLE_MAX
    }

    pub(super) fn add(&mut self, text: &str) {
        let trimmed = text.trim();
        if trimmed.is_empty() {
            return;
        }
        self.add_typed(text);
        let form = if let Some((form, count)) = self.different.get_mut(text) {
            *count += 1;
            *form
        } else if self.count > SETTLED_MIN && self.unfit * 10 > self.count * 9 {
            Form::Text
        } else {
            let form = Form::of(trimmed);
            if self.different.len() == DIFFERENT_MAX {
                self.has_more = true;
            } else if text.len() <= COUNTED_LEN_MAX {
                self.different.insert(text.to_owned(), (form, 1));
            }
            form
        };
        self.forms[form as usize] += 1;
        self.unfit += u64::from(form.identifies() || form == Form::Text);
    }

    pub(super) fn add_hits(&mut self, text: &str, hits: Vec<Hit>) {
        if hits.is_empty() || self.tainted.contains_key(text) {
            return;
        }
        if self.tainted.len() < DIFFERENT_MAX && text.len() <= SAMPLED_LEN_MAX {
            self.tainted.insert(text.to_owned(), hits);
        } else {
            self.has_more_tainted = true;
        }
    }

    /// Returns the number of values whose form passes a test.
    pub(super) fn with(&self, test: impl Fn(Form) -> bool) -> u64 {
        let forms = Form::ALL.into_iter().filter(|form| test(*form));
        forms.map(|form| self.forms[form as usize]).sum()
    }

    /// Returns true if more than half of the values have a form that passes a test.
    pub(super) fn are_mostly(&self, test: impl Fn(Form) -> bool) -> bool {
        self.with(test) * 2 > self.count
    }

    /// Returns true if each different value appears at least `times` on average.
    pub(super) fn repeat(&self, times: u64) -> bool {
        self.count > 0 && !self.has_more && self.different.len() as u64 * times <= self.count
    }

    pub(super) fn frequency(&self, text: &str) -> u64 {
        self.different.get(text).map_or(1, |(_, count)| *count)
    }
}
