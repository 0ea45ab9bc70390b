//! Finds the tables, defaults, types and constraints that the patterns in rules stand for.
//!
//! `*` stands for any text, and `?` for one character. A name that exists is never a pattern, and outranks all patterns.

use std::collections::{BTreeMap, HashMap};

use tables::rows::RowSyntax;

use owners::Problem;

const WILDCARDS: [char; 2] = ['*', '?'];

pub(super) fn is_pattern(name: &str) -> bool {
    name.contains(WILDCARDS)
}

/// Patterns with an index, so that each of thousands of names meets only a few of them.
pub(super) struct Patterns<'a, T> {
    syntax: RowSyntax,
    /// Each pattern with its value, and true if it has matched.
    all: Vec<(&'a str, T, bool)>,
    /// Positions of the patterns by their [`anchor`].
    anchored: HashMap<String, Vec<usize>>,
}

impl<'a, T> Patterns<'a, T> {
    pub(super) fn new(syntax: RowSyntax, patterns: impl Iterator<Item = (&'a str, T)>) -> Self {
        let all: Vec<_> = patterns.map(|(text, value)| (text, value, false)).collect();
        let mut anchored = HashMap::<_, Vec<usize>>::new();
        for (position, (text, ..)) in all.iter().enumerate() {
            let key = syntax.fold_name(anchor(text));
            anchored.entry(key).or_default().push(position);
        }
        Self {
            syntax,
            all,
            anchored,
        }
    }

    /// Returns the patterns that match a name, in their order. `qualified` is the name with its schema.
    pub(super) fn matching(&mut self, name: &str, qualified: &str) -> Vec<(&'a str, &T)> {
        if self.all.is_empty() {
            return Vec::new();
        }
        let (name, qualified) = (
            self.syntax.fold_name(name),
            self.syntax.fold_name(qualified),
        );
        let dots = |text: &str| text.matches('.').count();
        let mut found = Vec::new();
        // Without the minimum, `p*` would match all tables in `public`.
        for (name, dots_min) in [(&name, 0), (&qualified, dots(&qualified))] {
            let parts = name.match_indices('.');
            let anchors = parts.flat_map(|(at, _)| [&name[..=at], &name[at..]]);
            let candidates = anchors.chain([""]).filter_map(|key| self.anchored.get(key));
            found.extend(candidates.flatten().copied().filter(|&position| {
                let pattern = self.syntax.fold_name(self.all[position].0);
                dots(&pattern) >= dots_min && matches(&pattern, name)
            }));
        }
        found.sort_unstable();
        found.dedup();
        (found.iter()).for_each(|&position| self.all[position].2 = true);
        let found = found.into_iter().map(|position| &self.all[position]);
        found.map(|(text, value, _)| (*text, value)).collect()
    }

    /// Returns the values of the patterns that have matched, and adds a problem for each other one.
    pub(super) fn finish(self, kind: &str, problems: &mut Vec<Problem>) -> Vec<(&'a str, T)> {
        let (used, unused): (Vec<_>, Vec<_>) = self.all.into_iter().partition(|entry| entry.2);
        problems.extend(unused.into_iter().map(|(text, ..)| {
            Problem::new(
                format!("the pattern {text:?} matches no {kind}"),
                "correct or remove the pattern; `*` stands for any text, and `?` for one character",
            )
        }));
        let used = used.into_iter();
        used.map(|(text, value, _)| (text, value)).collect()
    }
}

/// Replaces the patterns among rules by the `known` names that they match. Each of these comes with its qualified form.
pub(super) fn expand<T: Clone + PartialEq>(
    syntax: RowSyntax,
    kind: &str,
    rules: &BTreeMap<String, T>,
    known: &BTreeMap<&str, String>,
    problems: &mut Vec<Problem>,
) -> BTreeMap<String, T> {
    let (patterns, exact): (Vec<_>, Vec<_>) = rules
        .iter()
        .map(|(name, rule)| (name.as_str(), rule))
        .partition(|(name, _)| is_pattern(name) && !known.contains_key(name));
    let mut patterns = Patterns::new(syntax, patterns.into_iter());
    let mut expanded: BTreeMap<String, T> = exact
        .into_iter()
        .map(|(name, rule)| (name.to_owned(), rule.clone()))
        .collect();
    for (&name, qualified) in known {
        let found = patterns.matching(name, qualified);
        if let Some((first, rule)) = found.first().filter(|_| !expanded.contains_key(name)) {
            let other = found.iter().find(|(_, other)| other != rule);
            problems.extend(other.map(|(other, _)| disagreement(first, other).at(name)));
            expanded.insert(name.to_owned(), T::clone(rule));
        }
    }
    patterns.finish(kind, problems);
    expanded
}

pub(super) fn disagreement(first: &str, second: &str) -> Problem {
    Problem::new(
        format!("the patterns {first:?} and {second:?} have different rules"),
        "make the patterns narrower, or add a rule under the exact name",
    )
}

/// Returns the name of a table or a type with its schema.
pub(super) fn qualified(syntax: RowSyntax, name: &str) -> String {
    match syntax.features().has_schemas && !name.contains('.') {
        true => format!("public.{name}"),
        false => name.to_owned(),
    }
}

/// Returns the literal end of a pattern from a dot on, or else its literal start up to a dot, or else nothing.
fn anchor(pattern: &str) -> &str {
    let end = pattern.rsplit(WILDCARDS).next().unwrap_or_default();
    let start = pattern.split(WILDCARDS).next().unwrap_or_default();
    match (end.find('.'), start.rfind('.')) {
        (Some(dot), _) => &end[dot..],
        (None, Some(dot)) => &start[..=dot],
        (None, None) => "",
    }
}

fn matches(pattern: &str, name: &str) -> bool {
    let (mut pattern, mut name) = (pattern.chars(), name.chars());
    // Only the last `*` ever needs to take more characters.
    let mut after_star = None;
    loop {
        match (pattern.next(), name.clone().next()) {
            (Some('*'), _) => after_star = Some((pattern.clone(), name.clone())),
            (None, None) => return true,
            (Some(wanted), Some(found)) if wanted == '?' || wanted == found => {
                name.next();
            }
            _ => {
                let Some((rest, start)) = &mut after_star else {
                    return false;
                };
                if start.next().is_none() {
                    return false;
                }
                (pattern, name) = (rest.clone(), start.clone());
            }
        }
    }
}
