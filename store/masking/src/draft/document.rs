//! Summary of the values of a column that can hold JSON, by their places.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use tables::rows::ValueKind;

use super::{
    leaks::{Findings, Hit},
    values::Values,
    words,
};
use owners::{
    detect::{column_name::ColumnName, form::Form, is_first_name},
    json::{Json, Step},
    model::secrets::is_secret_member,
};

/// Maximum number of places in the JSON of one column.
const PLACES_MAX: usize = 500;
/// Maximum number of texts with JSON inside each other.
const NESTING_MAX: u8 = 2;

/// Values of a column, or of a place in JSON.
#[derive(Default)]
pub(super) struct Content {
    /// Values other than objects, arrays and quoted texts of JSON.
    pub(super) values: Values,
    pub(super) document: Option<Box<Document>>,
    /// Number of values that only `document` has.
    pub(super) documents: u64,
}

#[derive(Default)]
pub(super) struct Document {
    /// Places with values, by their paths.
    pub(super) places: BTreeMap<String, Place>,
    /// Paths of objects and arrays.
    containers: HashSet<String>,
    /// Paths of objects with a member that is named after a person or a secret.
    pub(super) unsafe_objects: BTreeSet<String>,
    /// Names of members that are known to be harmless, and to name no secret.
    usual_names: HashSet<String>,
    /// Identifiers of other columns that are ordinary names of members.
    pub(super) accepted: BTreeSet<Hit>,
    /// There are more places than this summary has.
    pub(super) has_more: bool,
}

pub(super) struct Place {
    /// Names of the last two members in the path.
    pub(super) name: Option<String>,
    pub(super) parent: Option<String>,
    /// The path has `*` for a member, so it also matches the members that have paths of their own.
    has_wildcard: bool,
    pub(super) content: Content,
}

/// Facts that apply to a value and to everything in it.
#[derive(Clone, Copy, Default)]
pub(super) struct Scope<'a> {
    findings: Option<&'a Findings<'a>>,
    is_private_setting: bool,
    secret: Option<&'a str>,
    name: Option<&'a str>,
    parent: Option<&'a str>,
    has_wildcard: bool,
    nesting: u8,
}

impl<'a> Scope<'a> {
    pub(super) fn new(findings: Option<&'a Findings<'a>>, is_private_setting: bool) -> Self {
        Self {
            findings,
            is_private_setting,
            ..Self::default()
        }
    }

    pub(super) fn hits(&self, text: &str) -> Vec<Hit> {
        self.findings.map_or(Vec::new(), |found| found.hits(text))
    }
}

impl Content {
    pub(super) fn add(&mut self, text: &str, scope: Scope<'_>) {
        let start = text.trim_start();
        let is_document =
            start.starts_with(['{', '[']) || (scope.nesting == 0 && start.starts_with('"'));
        // The rule `json` takes a number for JSON too.
        let is_scalar = start.starts_with(|c: char| c.is_ascii_digit() || c == '-')
            || ["true", "false"].contains(&start);
        if (is_document || is_scalar)
            && scope.nesting < NESTING_MAX
            && let Some(json) = Json::parse(text)
        {
            let document = self.document.get_or_insert_default();
            document.add(&json, &mut "$".to_owned(), scope);
            if is_document {
                self.documents += 1;
                return;
            }
        }
        self.values.add(text);
        self.values.add_hits(text, scope.hits(text));
        self.values.has_private_setting |= scope.is_private_setting;
        if self.values.secret.is_none() {
            self.values.secret = scope.secret.map(str::to_owned);
        }
    }
}

impl Document {
    /// Returns true if the path of a place can also match an object or an array.
    pub(super) fn is_mixed(&self, path: &str) -> bool {
        !self.is_leaf(path) || self.places[path].has_wildcard
    }

    /// Returns true if no object or array is at a path.
    pub(super) fn is_leaf(&self, path: &str) -> bool {
        self.containers.len() < PLACES_MAX && !self.containers.contains(path)
    }

    fn add<'a>(&mut self, json: &'a Json<'a>, path: &mut String, scope: Scope<'a>) {
        match json {
            Json::Scalar(None) => return,
            Json::Scalar(Some(value)) => {
                if let Some(place) = self.place(path, scope) {
                    let nesting = match value.kind {
                        ValueKind::Text => scope.nesting + 1,
                        _ => NESTING_MAX,
                    };
                    place.content.values.unquoted += u64::from(value.kind != ValueKind::Text);
                    place.content.add(&value.text, Scope { nesting, ..scope });
                }
                return;
            }
            _ if self.containers.contains(path) => {}
            _ if self.containers.len() < PLACES_MAX => drop(self.containers.insert(path.clone())),
            _ => self.has_more = true,
        }
        let (len, paired) = (path.len(), paired_secret(json));
        for (step, child) in json.children() {
            let mut scope = scope;
            if let Some((secret, _)) = paired.filter(|(_, at)| is_same_step(*at, step)) {
                scope.secret = Some(secret);
            }
            match step {
                Step::Element(_) => path.push_str("[*]"),
                Step::Member(name) => self.enter(name, path, &mut scope),
            }
            self.add(child, path, scope);
            path.truncate(len);
        }
    }

    fn place(&mut self, path: &str, scope: Scope<'_>) -> Option<&mut Place> {
        if !self.places.contains_key(path) {
            if self.places.len() == PLACES_MAX {
                self.has_more = true;
                return None;
            }
            let place = Place {
                name: scope.name.map(str::to_owned),
                parent: scope.parent.map(str::to_owned),
                has_wildcard: false,
                content: Content::default(),
            };
            self.places.insert(path.to_owned(), place);
        }
        let place = self.places.get_mut(path)?;
        place.has_wildcard |= scope.has_wildcard;
        Some(place)
    }

    /// Extends the path of an object to one of its members.
    fn enter<'a>(&mut self, name: &'a str, path: &mut String, scope: &mut Scope<'a>) {
        let (mut is_unsafe, mut is_secret) = (false, false);
        if !self.usual_names.contains(name) {
            let hits = scope.hits(name);
            is_unsafe = (!name.trim().is_empty() && Form::of(name.trim()).identifies())
                || (name.starts_with(char::is_uppercase) && is_first_name(name))
                || !hits
                    .iter()
                    .all(|hit| hit.is_harmless() || words::is_known(&hit.text));
            is_secret = is_secret_member(name);
            if !is_unsafe {
                self.accepted.extend(hits);
            }
            if !is_unsafe && !is_secret && self.usual_names.len() < PLACES_MAX {
                self.usual_names.insert(name.to_owned());
            }
        }
        if is_unsafe && !self.unsafe_objects.contains(path) {
            let has_room = self.unsafe_objects.len() < PLACES_MAX;
            (self.unsafe_objects).insert(if has_room { &**path } else { "$" }.to_owned());
        }
        if is_unsafe || (Step::Member(name).may_hold_data() && !is_heading(name)) {
            path.push_str("[*]");
            scope.has_wildcard = true;
            scope.secret = scope.secret.or(is_secret.then_some("*"));
            (scope.parent, scope.name) = (scope.name, Some(""));
            return;
        }
        match name.chars().all(|c| c.is_alphanumeric() || c == '_') {
            true => path.extend([".", name]),
            false => path.extend(["[\"", name, "\"]"]),
        }
        scope.secret = scope.secret.or(is_secret.then_some(name));
        (scope.parent, scope.name) = (scope.name, Some(name));
    }
}

/// Finds a secret in `{"name": "Cookie", "value": …}` or `["Cookie", …]`. Returns a name for it, and the step to its value.
fn paired_secret<'a>(json: &'a Json<'a>) -> Option<(&'static str, Step<'static>)> {
    let names_secret = |json: &Json<'_>| matches!(json, Json::Scalar(Some(name)) if name.text.len() <= 60 && is_secret_member(&name.text));
    let step = match json {
        Json::Array(pair) if pair.len() == 2 && names_secret(&pair[0]) => Step::Element(1),
        Json::Object(members)
            if members.iter().any(|(name, child)| {
                (name.eq_ignore_ascii_case("name") || name.eq_ignore_ascii_case("key"))
                    && names_secret(child)
            }) =>
        {
            Step::Member("value")
        }
        _ => return None,
    };
    Some(("name", step))
}

fn is_same_step(wanted: Step<'_>, step: Step<'_>) -> bool {
    match (wanted, step) {
        (Step::Member(wanted), Step::Member(name)) => wanted.eq_ignore_ascii_case(name),
        _ => wanted == step,
    }
}

/// Returns true for the name of a member such as `Date de naissance`. That of a person has a second capital.
fn is_heading(name: &str) -> bool {
    let is_usual = |c: char| c.is_lowercase() || " .'’()°-".contains(c);
    name.len() <= 40
        && name.chars().skip(1).all(is_usual)
        && ColumnName::new(name).category().is_some()
}
