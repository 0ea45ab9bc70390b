//! Proposes a rule for each place in the JSON of a column. The copy keeps all members and elements, unless a name is personal.

use tables::values::{Type, TypeKind};

use super::{
    candidates::{Candidate, in_json},
    document::{Content, Document, Place},
    leaks::Hit,
    render::key,
    standing::{Kept, Standing},
    values::Values,
    verdict::{Facts, Rows, Verdict},
    words,
};
use owners::{
    detect::{column::Category, form::Form},
    model::{Reasoned, names},
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct JsonDraft {
    /// Keys of the rule, each with its value and a comment.
    pub(super) lines: Vec<[String; 3]>,
    /// Value of `unless` that spares the rows of harmless settings.
    pub(super) spared: Option<String>,
    /// All values can stay.
    pub(super) is_harmless: bool,
    /// The column belongs to a framework.
    pub(super) is_fixed: bool,
    /// An empty value with the type of the others.
    pub(super) empty: &'static str,
}

impl JsonDraft {
    /// Adds the identifiers of other columns that are harmless in this one to `accepted`.
    pub(super) fn new(
        facts: &Facts<'_>,
        content: &Content,
        may_redact: bool,
        accepted: &mut Vec<Hit>,
    ) -> Self {
        let mut paths = content
            .document
            .iter()
            .flat_map(|document| document.places.keys());
        let mut writer = Writer {
            draft: Self {
                lines: Vec::new(),
                spared: None,
                is_harmless: true,
                is_fixed: facts.standing.is_some(),
                empty: if paths.next().is_some_and(|path| path.starts_with("$[*]")) {
                    "[]"
                } else {
                    "{}"
                },
            },
            may_redact,
            accepted,
        };
        writer.document("", facts, content);
        writer.draft
    }
}

struct Writer<'a> {
    draft: JsonDraft,
    may_redact: bool,
    accepted: &'a mut Vec<Hit>,
}

impl Writer<'_> {
    fn line(&mut self, name: String, rule: &Candidate, comment: &str) {
        self.draft
            .lines
            .push([name, rule.to_toml(), comment.to_owned()]);
    }

    /// Writes a rule `json`, whose keys begin with `prefix`.
    fn document(&mut self, prefix: &str, facts: &Facts<'_>, content: &Content) {
        let unknown = Candidate::new("hash", ", identifier = false");
        self.line(format!("{prefix}rule"), &Candidate::new("json", ""), "");
        self.line(format!("{prefix}other"), &unknown, "places without a rule");
        let invalid = format!("{prefix}invalid");
        // Numbers are JSON, so they are no evidence about other text.
        let has_text = content
            .values
            .with(|form| !matches!(form, Form::Truth | Form::Number))
            > 0;
        if facts.domain.kind == TypeKind::Json || !has_text {
            let empty = Candidate::replace("{}")
                .keeping_empty()
                .with(", identifier = false");
            if !facts.domain.is_strict || facts.domain.is_text() || has_text {
                self.line(invalid, &empty, "text that is not JSON");
            }
            self.draft.is_harmless &= !has_text;
        } else {
            self.value(invalid, facts, &content.values, true);
        }
        let Some(document) = &content.document else {
            return;
        };
        self.draft.is_harmless &= !document.has_more && document.unsafe_objects.is_empty();
        self.accepted.extend(document.accepted.iter().cloned());
        let path_key = |path: &str| format!("{prefix}paths.{}", key(path));
        for object in &document.unsafe_objects {
            let drop = Candidate::new("drop", ", identifier = false");
            self.line(
                path_key(&format!("{object}[*]")),
                &drop,
                "names of members are identifiers",
            );
        }
        for (path, place) in document
            .places
            .iter()
            .filter(|(path, _)| !is_dropped(document, path))
        {
            let domain = Type::default();
            let mut facts = place_facts(facts, place, &domain);
            if (path.strip_suffix(".name"))
                .is_some_and(|object| document.places.contains_key(&format!("{object}.email")))
            {
                facts.rows = Rows::Persons;
            }
            if place.content.documents > 0 {
                self.document(&(path_key(path) + "."), &facts, &place.content);
            } else if document.has_more && !document.is_leaf(path) {
                // The places below it would get its rule, and nobody has seen them.
                self.line(path_key(path), &unknown, "too many places to examine");
            } else {
                self.value(
                    path_key(path),
                    &facts,
                    &place.content.values,
                    document.is_mixed(path),
                );
            }
        }
    }

    fn value(&mut self, name: String, facts: &Facts<'_>, values: &Values, is_mixed: bool) {
        let (verdict, mut comment) = (judge(facts, values), String::new());
        let is_route = matches!(verdict.standing, Some(Standing::Route | Standing::Lookup));
        let rule = match verdict.kept {
            Kept::All => Candidate::keep(),
            Kept::Most {
                can_redact: true, ..
            } if self.may_redact && (is_route || values.unquoted == 0) => Candidate::redact(),
            Kept::Most { .. } => {
                comment = "; some values may be personal".to_owned();
                in_json(Category::Unknown, values, is_mixed).with(", identifier = false")
            }
            // The leak check cannot tell from which place an identifier comes, so vague ones would be hard to accept.
            Kept::Nothing { .. } => match verdict.category {
                category @ (Category::FreeText | Category::HouseNumber) => {
                    in_json(category, values, is_mixed).with(", identifier = false")
                }
                category if category.is_identifier() => in_json(category, values, is_mixed),
                category => in_json(category, values, is_mixed).with(", identifier = false"),
            },
        };
        self.draft.is_harmless &= verdict.kept == Kept::All;
        self.accepted.extend(verdict.accepted);
        self.line(
            name,
            &rule,
            &format!("{}: {}{comment}", verdict.category, verdict.reason),
        );
    }
}

/// Judges a place in JSON. Numbers without quotes are like those of a typed column.
pub(super) fn judge(facts: &Facts<'_>, values: &Values) -> Verdict {
    let number = Type {
        kind: TypeKind::decimal(None),
        sql: "number".to_owned(),
        ..Type::default()
    };
    let is_number = values.count > 0
        && values.unquoted == values.count
        && values.with(|form| form == Form::Truth) == 0;
    let domain = if is_number { &number } else { facts.domain };
    Verdict::of(
        &Facts {
            domain,
            ..facts.clone()
        },
        values,
    )
}

pub(super) fn place_facts<'a>(column: &Facts<'a>, place: &'a Place, domain: &'a Type) -> Facts<'a> {
    let is_framework = |standing: &&Reasoned<Standing>| {
        standing.value == Standing::Framework || place.name.is_none()
    };
    let parent = names::words(place.parent.as_deref().unwrap_or(column.name));
    Facts {
        name: place.name.as_deref().unwrap_or(column.name),
        domain,
        rows: match place.parent {
            _ if words::names_person(&parent) => Rows::Persons,
            None if place.name.is_none() || column.rows == Rows::Persons => column.rows,
            _ => Rows::Unknown,
        },
        names_row: false,
        has_slug: false,
        secret: column.secret.clone(),
        standing: column.standing.as_ref().filter(is_framework).cloned(),
    }
}

fn is_dropped(document: &Document, path: &str) -> bool {
    document.unsafe_objects.iter().any(|object| {
        let rest = path.strip_prefix(object.as_str());
        rest.is_some_and(|rest| rest.starts_with(['.', '[']))
    })
}
