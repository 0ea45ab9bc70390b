//! Rules that suit each category of data.

use tables::values::{Purpose, Type, TypeKind};

use super::{render::quoted, values::Values};
use owners::{
    detect::{Kind, column::Category, form::Form},
    spelling::Style,
};

const URL: &str = "https://example.org/";

/// Name of a transformer, and its options, each after a comma.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Candidate {
    pub(super) name: &'static str,
    pub(super) options: String,
}

impl Candidate {
    pub(super) fn new(name: &'static str, options: &str) -> Self {
        let options = options.to_owned();
        Self { name, options }
    }

    pub(super) fn keep() -> Self {
        Self::new("keep", "")
    }

    pub(super) fn replace(value: &str) -> Self {
        Self::new("replace", &format!(", value = {}", quoted(value)))
    }

    /// Leaves letters, so that slugs and paths stay valid and different.
    pub(super) fn redact() -> Self {
        Self::new("redact", ", pseudonyms = true")
    }

    pub(super) fn fake(kind: &str) -> Self {
        Self::new("fake", &format!(", kind = \"{kind}\""))
    }

    pub(super) fn with(mut self, options: &str) -> Self {
        self.options += options;
        self
    }

    /// Makes the rule keep an empty text, unless it does so anyway.
    pub(super) fn keeping_empty(self) -> Self {
        match self.name {
            "replace" | "null" if self != Self::replace("") => self.with(", keep-empty = true"),
            _ => self,
        }
    }

    pub(super) fn to_toml(&self) -> String {
        match &*self.options {
            "" => quoted(self.name),
            options => format!("{{ rule = \"{}\"{options} }}", self.name),
        }
    }
}

/// Returns the rules that leave a usable value, with the most useful one first.
pub(super) fn substitutes(category: Category, domain: &Type, values: &Values) -> Vec<Candidate> {
    let rule = Candidate::new;
    let fake = |kind| {
        vec![
            Candidate::fake(kind),
            Candidate::fake(kind).with(", unique = true"),
        ]
    };
    let permuted = || ["", ", first = 2", ", first = 4"].map(|kept| rule("permute", kept));
    let mut rules = match category {
        _ if domain.is_search_vector() => return vec![rule("rebuild", "")],
        _ if domain.is_opaque() => return Vec::new(),
        // Equal pseudonyms would show who shares the diagnosis of a known patient. Only a shuffle meets any CHECK.
        Category::Sensitive => return [removals(domain), vec![rule("shuffle", "")]].concat(),
        Category::Structured(Kind::Email) => vec![Candidate::fake("email"), rule("permute", "")],
        Category::Structured(Kind::IpAddress) => vec![Candidate::replace("192.0.2.1")],
        Category::Structured(_) | Category::Code => permuted().into(),
        Category::FirstName => fake("first_name"),
        Category::LastName => fake("last_name"),
        Category::Name => fake("name"),
        Category::Organisation => fake("company"),
        Category::Address => fake("street"),
        Category::HouseNumber => vec![Candidate::replace("1")],
        Category::City => fake("city"),
        Category::Postcode if domain.is_text() => vec![rule("generalize", ", prefix = 2")],
        Category::Postcode => vec![rule("generalize", ", interval = 1000")],
        Category::Location | Category::BirthDate => coarser(category, values),
        // If the application compares plain text, `!` would be the password of every account.
        Category::Password
            if values
                .sample
                .iter()
                .all(|hash| hash.contains('$') || hash.starts_with('!')) =>
        {
            vec![Candidate::replace("!")]
        }
        Category::FreeText => vec![Candidate::replace(
            placeholder(values).unwrap_or("(removed)"),
        )],
        Category::Unknown => Vec::from_iter(placeholder(values).map(Candidate::replace)),
        Category::Secret if placeholder(values) == Some(URL) => vec![Candidate::replace(URL)],
        _ => Vec::new(),
    };
    if domain.is_text() || matches!(domain.kind, TypeKind::Uuid | TypeKind::Binary) {
        rules.push(rule("hash", ""));
    }
    if let Some(len) = domain.len_max().filter(|len| (1..32).contains(len)) {
        rules.retain(|rule| rule.name != "hash");
        rules.push(rule("hash", &format!(", length = {len}")));
    }
    if (domain.is_text() || domain.is_number()) && !rules.contains(&rule("permute", "")) {
        rules.push(rule("permute", ""));
    }
    if values
        .sample
        .iter()
        .any(|value| value.contains(|c: char| !c.is_ascii() && c.is_alphanumeric()))
    {
        rules.retain(|rule| rule.name != "permute");
    }
    rules
}

/// Returns the rules that leave no information, for columns that no substitute fits.
pub(super) fn removals(domain: &Type) -> Vec<Candidate> {
    let null = (!domain.is_required).then(|| Candidate::new("null", ""));
    let neutral = match domain.purpose {
        Some(Purpose::Xml) => Some("<removed/>"),
        _ => domain.neutral_value(),
    };
    null.into_iter()
        .chain(neutral.map(Candidate::replace))
        .collect()
}

/// Returns a rule that accepts any value in JSON. If `is_mixed`, its path also matches objects or arrays, which must stay.
pub(super) fn in_json(category: Category, values: &Values, is_mixed: bool) -> Candidate {
    let hash = Candidate::new("hash", "");
    let has_plain = values.with(|form| form.is_plain() && form != Form::Uuid) > 0;
    let is_vague = matches!(
        category,
        Category::Unknown | Category::FreeText | Category::Name | Category::Organisation
    ) && !values.has_private_setting;
    let constant = match category {
        Category::Name
        | Category::FirstName
        | Category::LastName
        | Category::Organisation
        | Category::Address
        | Category::City
        | Category::Structured(Kind::Email)
            if values.unquoted == 0 && !has_plain =>
        {
            return substitutes(category, &Type::default(), values).swap_remove(0);
        }
        _ if is_vague && has_plain => return hash.with(", keep-numbers = true"),
        _ if is_mixed => return hash,
        _ if values.unquoted == values.count && values.count > 0 => {
            return Candidate::new("replace", ", value = 0");
        }
        Category::BirthDate => Some("2000-01-01"),
        Category::Location | Category::HouseNumber => Some("1"),
        Category::Structured(Kind::IpAddress) => Some("192.0.2.1"),
        Category::FreeText | Category::Sensitive => placeholder(values).or(Some("(removed)")),
        Category::Unknown => placeholder(values),
        _ => None,
    };
    constant.map_or(hash, |value| Candidate::replace(value).keeping_empty())
}

/// Returns rules for dates or coordinates. They name the spelling that the sample has settled.
fn coarser(category: Category, values: &Values) -> Vec<Candidate> {
    let mut style = Style::default();
    for (row, text) in (1..).zip(&values.sample) {
        style.dates.observe(text, row);
        style.numbers.observe(text);
    }
    let generalize = |size: &str, spelling: Option<String>| {
        Candidate::new(
            "generalize",
            &format!(", interval = {size}{}", spelling.unwrap_or_default()),
        )
    };
    if category == Category::Location {
        let mark = style.numbers.mark().filter(|_| !style.numbers.is_plain());
        return vec![generalize(
            "1",
            mark.map(|mark| format!(", decimal = \"{mark}\"")),
        )];
    }
    let format = style
        .dates
        .order()
        .map(|order| format!(", format = \"{order}\""));
    vec![
        generalize("\"year\"", format),
        Candidate::replace("2000-01-01"),
        Candidate::new("shift_date", ""),
    ]
}

/// Returns an empty text in the syntax that most values have, which the application can still parse.
fn placeholder(values: &Values) -> Option<&'static str> {
    let syntaxes: [(&[&str], &str); 8] = [
        (&["---\n- ", "--- []"], "--- []\n"),
        (&["---\n", "--- {", "--- !"], "--- {}\n"),
        (
            &[
                "a:0:{", "a:1:{", "a:2:{", "a:3:{", "a:4:{", "a:5:{", "a:6:{", "a:7:{", "a:8:{",
                "a:9:{",
            ],
            "a:0:{}",
        ),
        (&["<?xml"], "<removed/>"),
        (&["{"], "{}"),
        (&["['", "[{"], "[]"),
        (&["http://", "https://"], URL),
        (&["<"], "<p>(removed)</p>"),
    ];
    let is_usual = |starts: &[&str]| {
        let has_start = |value: &&String| starts.iter().any(|start| value.starts_with(start));
        values.sample.iter().filter(has_start).count() * 2 > values.sample.len()
    };
    let syntax = syntaxes.into_iter().find(|(starts, _)| is_usual(starts));
    syntax.map(|(_, empty)| empty)
}
