//! The rule of a column, and the rules to fall back on.

use std::collections::BTreeSet;

use tables::values::{Type, TypeKind};

use super::{
    candidates::{Candidate, removals, substitutes},
    in_json::JsonDraft,
    leaks::Hit,
    profile::ColumnProfile,
    render::{key, list},
    standing::{Kept, Standing},
    values::Values,
    verdict::{Facts, Verdict},
    words,
};
use owners::detect::{column::Category, form::Form};

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    Rule(Candidate),
    /// The rule in [`Choice::json`].
    Json,
    /// Removes the constraints that refused the earlier rules, and tries those again.
    Loosen,
}

#[derive(Clone, Debug)]
pub(super) struct Choice {
    pub(super) category: Category,
    pub(super) reason: String,
    /// The leak check searches for the hidden values.
    pub(super) is_identifier: bool,
    /// The values are headings that slugs repeat. They count as identifiers, because some may be the names of persons.
    pub(super) is_heading: bool,
    /// Rules from the most useful one to the last resort.
    steps: Vec<Step>,
    position: usize,
    json: Option<Box<JsonDraft>>,
    /// Removable constraints that refused a rule.
    obstacles: BTreeSet<String>,
    /// Number of times that the leak check has found identifiers in the column.
    pub(super) leaks: u8,
}

impl Choice {
    /// Also returns the identifiers of other columns that are harmless in this one. `leaks` is as in the result.
    pub(super) fn new(
        facts: &Facts<'_>,
        column: &Type,
        profile: &ColumnProfile,
        leaks: u8,
    ) -> (Self, Vec<Hit>) {
        let (content, may_redact) = (&profile.content, leaks < 2);
        let mut verdict = Verdict::of(facts, &content.values);
        let mut accepted = std::mem::take(&mut verdict.accepted);
        let spared = (profile.settings.as_ref())
            .filter(|_| facts.secret.is_none() && column.element.is_none())
            .map(|settings| (&settings.key_column, settings.harmless_keys()))
            .filter(|(_, keys)| !keys.is_empty())
            .map(|(column, keys)| spare(column, &keys));
        let is_json = facts.domain.kind == TypeKind::Json
            || column.is_map()
            || content.documents > content.values.count
            || (content.documents > 0 && !matches!(verdict.kept, Kept::Nothing { .. }))
            || (content.documents * 10 > content.values.count
                && (!verdict.category.is_identifier() || verdict.category == Category::FreeText));
        let mut choice = Self {
            category: verdict.category,
            reason: verdict.reason.clone(),
            is_identifier: verdict.category.is_identifier()
                && verdict.category != Category::HouseNumber,
            is_heading: false,
            steps: Vec::new(),
            position: 0,
            json: None,
            obstacles: BTreeSet::new(),
            leaks,
        };
        if is_json {
            let mut json = JsonDraft::new(facts, content, may_redact, &mut accepted);
            json.spared = spared;
            choice.use_json(json, column);
        } else {
            choice.steps = steps(&verdict, facts, column, &content.values, may_redact);
            choice.spare(spared, &verdict);
            choice.is_heading = facts.has_slug
                && !choice.is_identifier
                && may_name_persons(&verdict, &content.values);
            choice.is_identifier |= choice.is_heading;
        }
        (choice, accepted)
    }

    /// Returns the choice for a reference to a table that stays empty.
    pub(super) fn dangling() -> Self {
        Self {
            category: Category::Structure,
            reason: "it refers to an excluded table".to_owned(),
            is_identifier: false,
            is_heading: false,
            steps: vec![Step::Rule(Candidate::new("null", ""))],
            position: 0,
            json: None,
            obstacles: BTreeSet::new(),
            leaks: 0,
        }
    }

    /// Removes the column, unless that has been tried. Returns true if the rule has changed.
    pub(super) fn drop_column(&mut self) -> bool {
        let steps = vec![Step::Rule(Candidate::new("drop", ""))];
        let is_new = self.steps != steps;
        (self.steps, self.position) = (steps, 0);
        self.reason += "; REVIEW: no other rule fits";
        is_new
    }

    fn use_json(&mut self, json: JsonDraft, column: &Type) {
        let keep = Step::Rule(Candidate::keep());
        self.steps = match (json.is_fixed, json.is_harmless) {
            (true, true) => vec![keep],
            (false, true) => vec![Step::Json, keep],
            (_, false) => vec![Step::Json],
        };
        if json.is_fixed && json.is_harmless {
            self.category = Category::Structure;
            return;
        }
        self.steps.push(Step::Loosen);
        let empty = Candidate::replace(if column.is_map() { "" } else { json.empty });
        let hash = column.is_text().then(|| Candidate::new("hash", ""));
        let last_resorts = [empty].into_iter().chain(removals(column)).chain(hash);
        self.steps.extend(last_resorts.map(Step::Rule));
        (self.category, self.is_identifier) = (Category::Unknown, false);
        self.reason = "JSON".to_owned();
        self.json = Some(Box::new(json));
    }

    /// Tries each rule first with an exception for the rows of harmless settings.
    fn spare(&mut self, spared: Option<String>, verdict: &Verdict) {
        let Some(spared) = spared.filter(|_| verdict.kept != Kept::All) else {
            return;
        };
        let first = Candidate::new("hash", &format!(", unless = {spared}"));
        self.steps.insert(0, Step::Rule(first));
        (self.category, self.is_identifier) = (Category::Unknown, false);
        self.reason = "settings; those with the listed keys are harmless".to_owned();
    }

    pub(super) fn is_kept(&self) -> bool {
        matches!(&self.steps[self.position], Step::Rule(rule) if rule.name == "keep")
    }

    pub(super) fn json(&self) -> Option<&JsonDraft> {
        self.json
            .as_deref()
            .filter(|_| self.steps[self.position] == Step::Json)
    }

    /// Returns true if the column holds text about anything, so that its whole values are identifiers only as a precaution.
    pub(super) fn is_vague(&self) -> bool {
        self.category == Category::FreeText
    }

    /// Returns the rule in one line, unless it is one for JSON.
    pub(super) fn rule(&self) -> Option<String> {
        let Step::Rule(rule) = &self.steps[self.position] else {
            return None;
        };
        let hides = !["keep", "generalize", "shift_date", "redact", "rebuild"].contains(&rule.name)
            && !rule.options.contains("kind = \"city\"");
        Some(match hides && !self.is_identifier {
            true => rule.clone().with(", identifier = false").to_toml(),
            false => rule.to_toml(),
        })
    }

    pub(super) fn has_same_rule(&self, other: &Self) -> bool {
        self.rule() == other.rule() && self.json() == other.json()
    }

    pub(super) fn comment(&self) -> String {
        let remark = match self.category {
            Category::Password => {
                "; for logins on the copy, use { rule = \"password\", file = \"PATH\" }"
            }
            _ if self.is_kept() && self.position > 0 => {
                "; REVIEW: the constraints allow no other rule"
            }
            _ => "",
        };
        format!("{}: {}{remark}", self.category, self.reason)
    }

    /// Moves on to the next rule, because the present one failed. Returns false if there is none.
    /// `obstacles` are the removable constraints that refused it, and `dropped` those that the copy does not have.
    pub(super) fn fall_back(
        &mut self,
        obstacles: Vec<String>,
        dropped: &mut BTreeSet<String>,
    ) -> bool {
        // Only rules that fit in all other ways are worth a constraint, and the first of them is the most useful one.
        if self.obstacles.is_empty() {
            self.obstacles.extend(obstacles);
        }
        match self.steps.get(self.position + 1) {
            Some(Step::Loosen) | None if !self.obstacles.is_subset(dropped) => {
                dropped.append(&mut self.obstacles);
                self.position = 0;
            }
            Some(Step::Loosen) if self.position + 2 < self.steps.len() => self.position += 2,
            Some(Step::Loosen) | None => return false,
            Some(_) => self.position += 1,
        }
        if self.obstacles.is_subset(dropped) {
            self.obstacles.clear();
        }
        true
    }

    /// Gives up the present rule, which leaves identifiers in the copy. Returns false if there is no other one.
    pub(super) fn hide(&mut self, column: &Type) -> bool {
        if self.is_kept() {
            let element = column.element.as_deref().unwrap_or(column);
            self.steps = hiding_steps(Category::Unknown, element, &Values::default(), false);
            (self.category, self.is_identifier, self.position) = (Category::Unknown, false, 0);
            self.reason = "some values are identifiers of other columns".to_owned();
        } else {
            self.steps.drain(..=self.position);
            self.steps
                .retain(|step| *step != Step::Rule(Candidate::keep()));
            self.position = 0;
        }
        if self.steps.first() == Some(&Step::Loosen) {
            self.steps.remove(0);
        }
        let has_rule = !self.steps.is_empty();
        if !has_rule {
            self.steps.push(Step::Rule(Candidate::new("null", "")));
        }
        has_rule
    }
}

fn may_name_persons(verdict: &Verdict, values: &Values) -> bool {
    let is_name = |form| matches!(form, Form::Title | Form::Person);
    let mut different = values.different.iter();
    verdict.kept != Kept::All
        && verdict.category != Category::Organisation
        && (different.any(|(value, (form, _))| is_name(*form) && words::may_be_name(value))
            || (values.has_more && values.with(is_name) > 0))
}

/// Returns the value of `unless` with which a rule leaves the rows alone that have one of some values in a column.
fn spare(column: &str, values: &[String]) -> String {
    let values = list(values.iter().map(String::as_str));
    format!("{{ {} = {values} }}", key(column))
}

fn steps(
    verdict: &Verdict,
    facts: &Facts<'_>,
    column: &Type,
    values: &Values,
    may_redact: bool,
) -> Vec<Step> {
    let hiding = |category, may_keep| {
        let mut steps = hiding_steps(category, facts.domain, values, may_keep);
        if column.element.is_some() {
            steps.extend(removals(column).into_iter().map(Step::Rule));
        }
        // The steps never begin with the removal of constraints.
        steps.drain(..usize::from(steps[0] == Step::Loosen));
        if steps.is_empty() {
            steps.push(Step::Rule(Candidate::new("null", "")));
        }
        steps
    };
    let (can_redact, listed) = match &verdict.kept {
        Kept::All => return vec![Step::Rule(Candidate::keep())],
        Kept::Nothing { is_safe } => return hiding(verdict.category, *is_safe),
        Kept::Most { can_redact, listed } => (*can_redact && may_redact, listed),
    };
    let listed = listed.as_ref().filter(|_| column.element.is_none());
    let spared = listed.into_iter().flat_map(|listed| {
        let rules = substitutes(Category::Account, column, values).into_iter();
        rules.map(|rule| rule.with(&format!(", unless = {}", spare(facts.name, listed))))
    });
    let mut rules: Vec<Candidate> = spared.collect();
    if can_redact {
        // A slug must get the same text wherever it appears.
        let is_route = matches!(verdict.standing, Some(Standing::Route | Standing::Lookup));
        rules.insert(if is_route { 0 } else { rules.len() }, Candidate::redact());
    }
    let rules = rules.into_iter().map(Step::Rule);
    rules.chain(hiding(Category::Unknown, false)).collect()
}

fn hiding_steps(category: Category, domain: &Type, values: &Values, may_keep: bool) -> Vec<Step> {
    let step = |rule: Candidate| {
        Step::Rule(if domain.is_text() {
            rule.keeping_empty()
        } else {
            rule
        })
    };
    let mut steps: Vec<Step> = substitutes(category, domain, values)
        .into_iter()
        .map(step)
        .collect();
    let removals = removals(domain).into_iter().map(step);
    let keep = may_keep.then(|| Step::Rule(Candidate::keep()));
    match steps.is_empty() {
        true => steps.extend(removals.chain(keep).chain([Step::Loosen])),
        false => steps.extend(keep.into_iter().chain([Step::Loosen]).chain(removals)),
    }
    steps
}
