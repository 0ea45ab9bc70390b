//! Turns keys into conditions, where SQL finds at least the values that [`Type::canonical`] calls equal.

use std::collections::BTreeSet;

use tables::{
    database::{Term, Test},
    schema::Schema,
    values::{Type, TypeKind, is_uuid},
};

use crate::{
    map::{Key, Reference},
    subset::{columns::is_unique, keys::PART_END},
};

/// Maximum number of combinations that the lists of a composite key may allow, for each key.
const COMBINATIONS_MAX: usize = 4;

/// Types whose values SQL compares in a known way.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Family {
    Integer,
    Uuid,
    Text,
    /// Text of a fixed length, whose spaces at the end do not count.
    Padded,
}

fn family(domain: &Type) -> Option<Family> {
    match domain.kind {
        TypeKind::Integer { .. } => Some(Family::Integer),
        TypeKind::Uuid if domain.is_strict => Some(Family::Uuid),
        TypeKind::Text { .. } if domain.is_strict && domain.ignores_padding => Some(Family::Padded),
        TypeKind::Text { .. } if domain.folding().is_some() => Some(Family::Text),
        _ if domain.ignores_case || domain.ignores_padding => None,
        _ => domain.is_text().then_some(Family::Text),
    }
}

/// Returns the test for a column of the type `own`. The values are canonical in the type `key`.
pub(crate) fn test<'v>(
    own: &Type,
    key: &Type,
    values: impl IntoIterator<Item = &'v str>,
) -> Option<Test> {
    let family = family(own).filter(|own| Some(*own) == family(key))?;
    if own.folding() != key.folding() {
        return None;
    }
    let values = values.into_iter();
    if let TypeKind::Integer { .. } = own.kind {
        let max = own.integer_max();
        let parse = |text: &str| (text.parse::<i64>().ok()).filter(|n| n.to_string() == text);
        let mut integers = values.map(parse).collect::<Option<Vec<_>>>()?;
        integers.retain(|integer| (-max - 1..=max).contains(integer));
        return Some(Test::Integers(integers));
    }
    let fits = |text: &&str| match family {
        Family::Uuid => is_uuid(text),
        // A column without a type can have both 7 and '7'.
        _ => Test::is_plain(text) && (own.is_declared_text() || text.parse::<f64>().is_err()),
    };
    let texts = values.map(|text| Some(text).filter(fits).map(str::to_owned));
    texts.collect::<Option<_>>().map(Test::Texts)
}

/// Returns a term for at least the rows that have one of some keys at one end of a reference.
pub(crate) fn with_keys(
    schema: &Schema,
    reference: &Reference,
    end: &Key,
    keys: &[Vec<u8>],
) -> Option<Term> {
    let mut parts = vec![BTreeSet::new(); end.columns.len()];
    for key in keys {
        for (values, part) in parts.iter_mut().zip(key.split(|&byte| byte == PART_END)) {
            values.insert(std::str::from_utf8(part).ok()?);
        }
    }
    let tests = parts.into_iter().enumerate().filter_map(|(part, values)| {
        let [own, key] = [end, reference.key()].map(|key| domain(schema, key, part));
        Some((values.len(), end.columns[part], test(own, key, values)?))
    });
    let mut tests: Vec<_> = tests.collect();
    tests.sort_by_key(|(len, ..)| std::cmp::Reverse(*len));
    let (mut term, mut combinations) = (Term::new(), 1_usize);
    for (len, column, test) in tests {
        if combinations.saturating_mul(len) <= COMBINATIONS_MAX * keys.len() {
            combinations *= len;
            term.push((column, test));
        }
    }
    Some(term).filter(|term| !term.is_empty())
}

/// Returns a term for at least the children of some keys.
pub(crate) fn children(schema: &Schema, reference: &Reference, keys: &[Vec<u8>]) -> Option<Term> {
    if reference.path.is_some() {
        return None;
    }
    let mut term = with_keys(schema, reference, &reference.child, keys)?;
    term.extend(reference.when.iter().filter_map(|(column, text)| {
        let domain = &schema.tables[reference.child.table].columns[*column].domain;
        Some((*column, test(domain, domain, [&*domain.canonical(text)])?))
    }));
    Some(term)
}

/// Returns a term for the rows in which all of some references are NULL, if there can be any.
pub(super) fn without_parents<'r>(
    schema: &Schema,
    references: impl Iterator<Item = &'r Reference>,
) -> Option<Term> {
    let is_null = |Reference { child, .. }: &Reference| {
        let part = (0..child.columns.len()).find(|&part| !domain(schema, child, part).is_required);
        Some((child.columns[part?], Test::IsNull))
    };
    (references.map(is_null).collect::<Option<Term>>()).filter(|term| !term.is_empty())
}

/// Returns true if no key of a reference can have a second parent.
pub(crate) fn has_one_parent(schema: &Schema, reference: &Reference) -> bool {
    let is_exact = |domain: &Type| {
        domain.is_strict || (domain.kind != TypeKind::Mixed && family(domain).is_some())
    };
    (reference.is_constraint || reference.parents.len() == 1)
        && reference.period(schema).is_none()
        && reference.parents.iter().all(|key| {
            is_unique(&schema.tables[key.table], &key.columns)
                && (0..key.columns.len()).all(|part| is_exact(domain(schema, key, part)))
        })
}

fn domain<'s>(schema: &'s Schema, key: &Key, part: usize) -> &'s Type {
    &schema.tables[key.table].columns[key.columns[part]].domain
}
