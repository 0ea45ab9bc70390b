//! Judges whether a row looks like the names of the columns, or like data.

use super::parser::Row;

/// Words that are frequent in names of columns, in English, French and German. Accents are removed.
const COMMON_WORDS: &str = "address adresse age amount anrede article betrag category categorie city client code comment commentaire \
    commune company count country courriel cp customer date datum description email firma firstname gender geburtsdatum id identifiant \
    kunde label land lastname libelle mail menge montant nachname naissance name nom note nr number numero nummer ort pays phone plz \
    postcode preis prenom price prix product produit quantite quantity ref reference sexe societe stadt status statut strasse \
    street surname tel telefon telephone titre type unit valeur value ville vorname wert year zip";

/// Kind of a value, as far as it tells data from names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Text,
    /// An e-mail address, a phone number or an IBAN.
    Identifier,
    /// A number that can also name a column.
    Year,
    Number,
    Date,
    Flag,
    /// Letters and digits, with this length.
    Code(usize),
    /// Words with a number, as in an address, `3 mars 1980` or `42 ans`.
    Phrase,
}

impl Kind {
    fn of(value: &str) -> Self {
        let digits = value.bytes().filter(u8::is_ascii_digit).count();
        let has_only = |signs: &str| {
            value
                .chars()
                .all(|c| c.is_ascii_digit() || signs.contains(c))
        };
        let is_word = !value.contains(char::is_whitespace);
        let is_address = (value.split_once('@'))
            .is_some_and(|(user, host)| !user.is_empty() && host.contains('.'));
        let is_phone = digits >= 9 && value.starts_with(['+', '0']) && has_only("+()-. ");
        let is_iban = digits >= 12
            && matches!(
                value.as_bytes(),
                [b'A'..=b'Z', b'A'..=b'Z', b'0'..=b'9', b'0'..=b'9', ..]
            );
        let is_decimal = value.matches('.').count() == 1 && has_only("+-.");
        let flags = ["true", "false", "yes", "no", "oui", "non", "ja", "nein"];
        match () {
            () if (is_address && is_word) || (is_phone && !is_decimal) || is_iban => {
                Self::Identifier
            }
            () if flags.iter().any(|flag| flag.eq_ignore_ascii_case(value)) => Self::Flag,
            () if digits == 0 => Self::Text,
            () if value
                .parse()
                .is_ok_and(|year: u16| (1900..=2100).contains(&year)) =>
            {
                Self::Year
            }
            () if has_only("-/.:+ TZ") && value[1..].contains(['-', '/', ':']) => Self::Date,
            () if has_only(".") && value.matches('.').count() == 2 => Self::Date,
            () if has_only("+-.,' \u{a0}\u{202f}€$£%") => Self::Number,
            () if digits >= 3 && is_word => Self::Code(value.len()),
            () if !is_word && !is_common_name(value) => Self::Phrase,
            () => Self::Text,
        }
    }
}

/// Signs of a row, as numbers of columns.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Signs {
    /// Columns in which the row has a name: a common one, or text above values of another kind.
    pub(super) names: usize,
    /// Columns among `names` with a common name.
    pub(super) common_names: usize,
    /// Columns in which the row has a value of the same kind as the rows below.
    values: usize,
    /// Columns with a weak sign of data, such as the same text in a row below.
    hints: usize,
    /// Columns in which the row has a year above other numbers. Several of them name the columns of a time series.
    years: usize,
    has_identifier: bool,
}

impl Signs {
    /// Compares the first of `rows` with the others.
    pub(super) fn of(rows: &[Row]) -> Self {
        let mut signs = Self::default();
        let Some((first, below)) = rows.split_first() else {
            return signs;
        };
        // Files that were joined repeat their header.
        let below: Vec<&Row> = below
            .iter()
            .filter(|row| !row.values().eq(first.values()))
            .collect();
        for column in 0..first.len() {
            let known = |row| cell(row, column).filter(|value| !is_placeholder(value));
            if let Some(value) = known(first) {
                let values: Vec<&str> = below.iter().filter_map(|row| known(row)).collect();
                signs.add(value, &values);
            }
        }
        signs
    }

    pub(super) fn is_data(self) -> bool {
        self.has_identifier
            || (self.values > 0 && self.values >= self.names)
            || ((self.hints > 0 || self.years == 1) && self.names == 0)
    }

    fn add(&mut self, value: &str, below: &[&str]) {
        let are_most = |test: &dyn Fn(&str) -> bool| {
            below.iter().filter(|v| test(v)).count() * 2 > below.len()
        };
        let are_half = |kind: Kind| {
            let count = below.iter().filter(|v| Kind::of(v) == kind).count();
            count > 0 && count * 2 >= below.len()
        };
        match Kind::of(value) {
            Kind::Year if !are_half(Kind::Year) => {
                self.years += usize::from(are_half(Kind::Number))
            }
            Kind::Identifier => self.has_identifier = true,
            Kind::Text if is_common_name(value) && !are_most(&is_common_name) => {
                self.names += 1;
                self.common_names += 1;
            }
            Kind::Text if value.len() >= 3 && below.contains(&value) => self.hints += 1,
            Kind::Text => self.names += usize::from(are_most(&|v| Kind::of(v) != Kind::Text)),
            // An address or a date is suspect even above other texts. `2024 total` above numbers is not.
            Kind::Phrase if !are_half(Kind::Phrase) => {
                let is_suspect =
                    value.starts_with(|c: char| c.is_ascii_digit()) && !are_half(Kind::Number);
                self.hints += usize::from(is_suspect);
            }
            Kind::Number | Kind::Date if below.is_empty() => self.values += 1,
            Kind::Number => {
                let is_number = |v: &str| matches!(Kind::of(v), Kind::Number | Kind::Year);
                self.values += usize::from(are_most(&is_number));
            }
            kind => self.values += usize::from(are_half(kind)),
        }
    }
}

/// Returns false for a row of small numbers, such as the names `0,1,2` that pandas writes.
pub(super) fn may_be_personal(row: &Row) -> bool {
    !row.values()
        .flatten()
        .all(|value| value.trim().parse::<u16>().is_ok())
}

/// Returns true for the texts that stand for a missing value.
fn is_placeholder(value: &str) -> bool {
    let texts = "- ? n/a na nc nd null none unknown inconnu inconnue unbekannt k.a. #n/a";
    texts
        .split(' ')
        .any(|text| text.eq_ignore_ascii_case(value))
}

/// Returns a value without the spaces around it, unless it is empty.
pub(super) fn cell(row: &Row, column: usize) -> Option<&str> {
    row.value(column)
        .map(str::trim)
        .filter(|value| !value.is_empty())
}

fn is_common_name(value: &str) -> bool {
    // `221 Baker Street` is a value.
    if value.len() > 40 || value.starts_with(|c: char| c.is_ascii_digit()) {
        return false;
    }
    let plain = value
        .to_lowercase()
        .replace(['é', 'è'], "e")
        .replace('â', "a")
        .replace('ß', "ss");
    let words = || {
        plain
            .split(|c: char| !c.is_alphanumeric())
            .filter(|word| !word.is_empty())
    };
    words().count() <= 3 && words().any(|word| COMMON_WORDS.split(' ').any(|common| common == word))
}
