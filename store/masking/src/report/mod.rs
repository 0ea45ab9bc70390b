//! The report on a masked copy. It contains measurements, but no values of the data, and no legal judgement.

mod render;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
};

use serde::Serialize;

use self::render::Section;
use crate::{
    anonymity::{Inference, Loss, Risk, TableRisk},
    leak::LeakSummary,
};
use owners::subset::{OwnerCount, TableCount};

#[derive(Clone, Debug, Default, Serialize)]
pub struct Report {
    /// CID of the copy, or `None` after a dry run.
    pub cid: Option<String>,
    /// `pseudonymised` if the copy has pseudonyms or unchanged keys, and otherwise `masked`.
    pub status: &'static str,
    /// Hash of the rules.
    pub rules: String,
    /// Pseudonym domain, if the home has its key.
    pub domain: Option<String>,
    /// Columns whose new values depend on a key or on a program.
    pub pseudonyms: BTreeSet<String>,
    /// Unchanged columns of primary and unique keys.
    pub kept_keys: BTreeSet<String>,
    pub leak_check: LeakSummary,
    /// Number of e-mail addresses in the copy that no rule hides anywhere, by column.
    pub other_addresses: BTreeMap<String, u64>,
    pub risks: Vec<TableRisk>,
    pub tables: Vec<TableCount>,
}

/// Returns the selected rows of each table, and the reasons, as aligned text.
#[must_use]
pub fn table_counts(counts: &[TableCount]) -> String {
    rows_section(counts).table_text("")
}

/// Returns a table with the rows by their owner.
#[must_use]
pub fn owner_counts(counts: &[OwnerCount]) -> String {
    let mut text = "Rows by owner:\n".to_owned();
    let width = counts
        .iter()
        .map(|count| count.table.chars().count())
        .max()
        .unwrap_or_default();
    for count in counts.iter().filter(|count| !count.rows.is_empty()) {
        let owners = Vec::from_iter(
            count
                .rows
                .iter()
                .map(|(owner, rows)| format!("{owner} {rows}")),
        )
        .join(", ");
        let _ = writeln!(
            text,
            "  {:width$}  {owners}",
            owners::error::printable(&count.table)
        );
    }
    text
}

fn rows_section(counts: &[TableCount]) -> Section {
    let row = |count: &TableCount| {
        [
            count.rows.to_string(),
            count.of.map(|of| of.to_string()).unwrap_or_default(),
            count.table.clone(),
            count.reason.clone(),
        ]
    };
    let reason = if counts.iter().all(|count| count.reason.is_empty()) {
        ""
    } else {
        "Reason"
    };
    Section::new("Rows", Vec::new()).with_table(
        ["Rows", "Of", "Table", reason],
        counts.iter().map(row).collect(),
    )
}

impl Report {
    /// Returns the first sentences of the report.
    #[must_use]
    pub fn verdict(&self) -> String {
        let leaks = match self.leak_check.identifiers {
            0 => "The leak check had no identifier to search for.".to_owned(),
            count => format!("The leak check found none of {count} identifiers."),
        };
        match self
            .risks
            .iter()
            .map(|risk| risk.after.unique_rows)
            .sum::<u64>()
        {
            0 => format!("The copy is {}. {leaks}", self.status),
            1 => format!(
                "The copy is {}, and 1 row can be singled out. {leaks}",
                self.status
            ),
            count => format!(
                "The copy is {}, and {count} rows can be singled out. {leaks}",
                self.status
            ),
        }
    }

    #[must_use]
    pub fn to_text(&self) -> String {
        render::text(&self.verdict(), &self.sections())
    }

    /// Returns one page without scripts and without links to other files.
    #[must_use]
    pub fn to_html(&self) -> String {
        render::html(&self.verdict(), &self.sections())
    }

    fn sections(&self) -> Vec<Section> {
        let mut sections: Vec<Section> = self.risks.iter().map(risk_section).collect();
        let listed = |text: &str, items: Vec<String>| {
            (!items.is_empty()).then(|| format!("{text}: {}.", items.join(", ")))
        };
        let names = |names: &BTreeSet<String>| names.iter().cloned().collect();
        let key = match &self.domain {
            Some(domain) => format!(
                "The key of the pseudonym domain {domain} links these columns to the original, and to other copies"
            ),
            None => {
                "No key was stored. Equal pseudonyms still link rows within this copy".to_owned()
            }
        };
        let links = [
            listed(
                "E-mail addresses that no rule hides",
                self.other_addresses
                    .iter()
                    .map(|(column, count)| format!("{count} in {column}"))
                    .collect(),
            ),
            listed(&key, names(&self.pseudonyms)),
            listed(
                "Unchanged keys link rows to the original",
                names(&self.kept_keys),
            ),
            Some(
                "The rows have the order of the original, which can reveal their old ids."
                    .to_owned(),
            ),
        ];
        sections.push(Section::new(
            "Linkability",
            links.into_iter().flatten().collect(),
        ));
        let is_measured = |table: &str| {
            self.risks
                .iter()
                .any(|risk| risk.table.strip_prefix("public.").unwrap_or(&risk.table) == table)
        };
        let unmeasured = self
            .tables
            .iter()
            .filter(|count| count.rows > 0 && !is_measured(&count.table))
            .map(|count| count.table.clone());
        let gaps = [Some("Personal data in kept columns that no rule hides elsewhere. Only a sample of these columns was classified.".to_owned()),
            listed("Values that are too short to search for", self.leak_check.too_short.iter().map(|(column, count)| format!("{count} in {column}")).collect()),
            listed("Columns in which the rules allow identifiers", names(&self.leak_check.not_searched)),
            listed("Singling out and inference in tables without quasi-identifiers in the rules", unmeasured.collect()),
            Some("Knowledge that a recipient has from elsewhere. Treat the copy as personal data until you have assessed it.".to_owned()),
        ];
        sections.push(Section::new(
            "Not checked",
            gaps.into_iter().flatten().collect(),
        ));
        sections.push(rows_section(&self.tables));
        let snapshot = self.cid.iter().map(|cid| format!("Snapshot: {cid}"));
        sections.push(Section::new(
            "Origin",
            snapshot.chain([format!("Rules: {}", self.rules)]).collect(),
        ));
        sections
    }
}

fn percent(share: f64) -> String {
    format!("{:.2} %", share * 100.0)
}

fn risk_rows(risk: &TableRisk) -> Vec<[String; 4]> {
    let mut rows = Vec::new();
    let mut add = |kind: &str, measure: &str, value: &dyn Fn(&Risk) -> String| {
        rows.push([
            value(&risk.before),
            value(&risk.after),
            kind.to_owned(),
            measure.to_owned(),
        ])
    };
    add(
        "Singling out",
        "Rows that are alone in their class",
        &|risk| risk.unique_rows.to_string(),
    );
    add("", "Rows in the smallest class (k)", &|risk| {
        risk.k_anonymity.to_string()
    });
    add("", "Classes", &|risk| risk.classes.to_string());
    add(
        "Linkability",
        "Highest chance to find the row of a known person",
        &|risk| percent(risk.max_rir),
    );
    add("", "Mean chance", &|risk| percent(risk.average_risk));
    for (position, Inference { column, .. }) in risk.before.inference.iter().enumerate() {
        let of = |value: fn(&Inference) -> String| {
            move |risk: &Risk| risk.inference.get(position).map(value).unwrap_or_default()
        };
        add(
            "Inference",
            &format!("Fewest values of {column} in a class (l)"),
            &of(|found| found.l_diversity.to_string()),
        );
        add(
            "",
            "Highest share of one value in a class (alpha)",
            &of(|found| percent(found.alpha)),
        );
        add(
            "",
            "Largest distance of a class from the table (t)",
            &of(|found| format!("{:.4}", found.t_closeness)),
        );
    }
    if risk.before.inference.is_empty() {
        add(
            "Inference",
            "Not measured: no sensitive column, or too many values",
            &|_| String::new(),
        );
    }
    for position in 0..risk.before.most_exposed.len() {
        add(
            if position == 0 { "Most exposed" } else { "" },
            &format!("Rows in class {}", position + 1),
            &|risk| {
                risk.most_exposed
                    .get(position)
                    .map(|class| class.rows.to_string())
                    .unwrap_or_default()
            },
        );
    }
    rows
}

fn risk_section(risk: &TableRisk) -> Section {
    let mut notes = vec![format!(
        "A class consists of the rows with the same {}.",
        risk.quasi_identifiers.join(", ")
    )];
    if let Some(found) = &risk.generalisation {
        let levels: Vec<String> = found
            .levels
            .iter()
            .zip(&risk.quasi_identifiers)
            .map(|(level, name)| format!("{name} {level}"))
            .collect();
        let quality = if found.is_optimal {
            "Optimal levels"
        } else {
            "With more than 11 quasi-identifiers, the search is not complete. Best levels found"
        };
        let loss = if found.measure == Loss::Mean {
            format!("Mean loss: {:.8}", found.loss)
        } else {
            format!("Discernibility: {}", found.loss)
        };
        notes.push(format!(
            "{quality}: {}. {loss}. Suppressed rows: {}.",
            levels.join(", "),
            found.suppressed_rows
        ));
    }
    Section::new(&format!("Risks in {}", risk.table), notes)
        .with_table(["Before", "After", "Risk", "Measure"], risk_rows(risk))
}
