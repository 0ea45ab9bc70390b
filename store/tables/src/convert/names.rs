//! Chooses names that a target accepts. A name keeps its spelling if it can.

use std::collections::{HashMap, HashSet};

/// Limits of an engine for one kind of names.
#[derive(Clone, Copy, Debug)]
pub struct NameRules {
    /// Maximum result of `len`.
    pub len_max: usize,
    pub len: fn(&str) -> usize,
    /// Returns the same text for all names that are equal.
    pub fold: fn(&str) -> String,
    /// Replaces or removes the characters that a name cannot have.
    pub repair: fn(&str) -> String,
    /// Returns true if the engine keeps a name for itself.
    pub is_reserved: fn(&str) -> bool,
}

/// Names of objects that must differ from each other.
#[derive(Debug)]
pub struct Names {
    rules: NameRules,
    taken: HashSet<String>,
    /// Names that objects have in the source. No other object gets them.
    wanted: HashSet<String>,
    /// Last number that was tried after each name.
    numbers: HashMap<String, usize>,
}

impl Names {
    pub fn new<'a>(rules: NameRules, wanted: impl IntoIterator<Item = &'a str>) -> Self {
        Self {
            rules,
            taken: HashSet::new(),
            wanted: wanted.into_iter().map(|name| rules.fold(name)).collect(),
            numbers: HashMap::new(),
        }
    }

    /// Takes a name of the source, or a similar one if it is taken or not acceptable.
    pub fn keep(&mut self, name: &str) -> String {
        let is_valid = !name.is_empty()
            && (self.rules.len)(name) <= self.rules.len_max
            && (self.rules.repair)(name) == name;
        match is_valid
            && !(self.rules.is_reserved)(name)
            && self.taken.insert(self.rules.fold(name))
        {
            true => name.to_owned(),
            false => self.invent(name),
        }
    }

    /// Takes a name that is similar to `name`, and that no object of the source has.
    pub fn invent(&mut self, name: &str) -> String {
        let mut stem = (self.rules.repair)(name);
        if stem.is_empty() || (self.rules.is_reserved)(&stem) {
            stem.insert(0, '_');
        }
        let start = self.rules.shorten(&stem, 0);
        let number = self.numbers.entry(self.rules.fold(&start)).or_default();
        loop {
            *number += 1;
            let suffix = match number {
                1 => String::new(),
                _ => format!("_{number}"),
            };
            let start = self.rules.shorten(&stem, suffix.len());
            let mut candidate = format!("{start}{suffix}");
            if (self.rules.is_reserved)(&candidate) {
                candidate.insert(0, '_');
            }
            let folded = self.rules.fold(&candidate);
            if !self.wanted.contains(&folded) && self.taken.insert(folded) {
                return candidate;
            }
        }
    }
}

impl NameRules {
    /// Rules that refuse only NUL, and count bytes.
    pub const ANY: Self = Self {
        len_max: usize::MAX,
        len: str::len,
        fold: str::to_owned,
        repair: |name| name.replace('\0', "_"),
        is_reserved: |_| false,
    };

    fn fold(&self, name: &str) -> String {
        (self.fold)(name)
    }

    /// Returns the start of a name that leaves room for a suffix.
    fn shorten(&self, name: &str, suffix_len: usize) -> String {
        let mut start = String::from_iter(name.chars().take(self.len_max));
        while (self.len)(&start) > self.len_max - suffix_len {
            start.pop();
        }
        (self.repair)(&start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_only_names_that_cannot_stay() {
        let rules = NameRules {
            len_max: 7,
            fold: str::to_ascii_lowercase,
            is_reserved: |name| name.starts_with("own_"),
            ..NameRules::ANY
        };
        let cases = [
            ("Name", "Name"),
            ("name", "name_3"),
            ("name_2", "name_2"),
            ("éééééé", "ééé"),
            ("ééééè", "éé_2"),
            ("abcdefgh", "abcde_2"),
            ("abcdefg", "abcdefg"),
            ("own_a", "_own_a"),
            ("own", "own"),
            ("OWN", "OWN_2"),
            ("", "_"),
            ("a\0", "a_"),
        ];
        let mut names = Names::new(rules, cases.map(|(name, _)| name));
        for (name, expected) in cases {
            assert_eq!(names.keep(name), expected);
        }
    }
}
