//! Criteria of laws and frameworks that checks cite. Their summaries are in `criteria.toml`.

use std::sync::LazyLock;

use serde::Deserialize;

use crate::{
    Finding,
    text::{Language, Translations},
};

static TABLE: LazyLock<Table> = LazyLock::new(|| {
    toml_edit::de::from_str(include_str!("../criteria.toml")).expect("a test parses the table")
});

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    law: Vec<Law>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Law {
    pub name: Translations,
    /// Title or number under which the text is published.
    pub source: String,
    #[serde(rename = "criterion")]
    pub criteria: Vec<Criterion>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Criterion {
    pub id: String,
    /// Number of the article or section.
    pub number: String,
    pub summary: Translations,
}

/// Iterates over all criteria in the order of the table.
pub fn all() -> impl Iterator<Item = (&'static Law, &'static Criterion)> {
    TABLE
        .law
        .iter()
        .flat_map(|law| law.criteria.iter().map(move |criterion| (law, criterion)))
}

/// Iterates over the criteria that some findings cite.
pub(crate) fn cited_by(
    findings: &[Finding],
) -> impl Iterator<Item = (&'static Law, &'static Criterion)> {
    all().filter(|(_, criterion)| {
        (findings.iter()).any(|finding| finding.criteria.contains(&criterion.id))
    })
}

/// Returns citations such as `GDPR 44, SecNumCloud 19.2`.
#[must_use]
pub fn cite(ids: &[String], language: Language) -> String {
    let cited = all().filter(|(_, criterion)| ids.contains(&criterion.id));
    let cited =
        cited.map(|(law, criterion)| format!("{} {}", law.name.of(language), criterion.number));
    cited.collect::<Vec<_>>().join(", ")
}
