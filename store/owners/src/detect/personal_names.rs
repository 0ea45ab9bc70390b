//! Recognises common first names and last names, whatever their case and their accents.

use std::{collections::HashSet, sync::LazyLock};

use super::column_name::has_word;
use crate::{name_lists::name_lists, spelling::letters::fold};

/// Common names with accents, which the frozen lists of `fake` lack.
const ACCENTED: [&str; 2] = [
    "adele agnes aimee amelie anais andre andree aurelie aurelien beatrice benedicte benoit berenice cecile cedric celia \
     celine chloe clemence clement desire eleonore eloise eugene eugenie felix francois francoise frederic frederique gael \
     gaetan gaelle genevieve gerald geraldine gerard gisele gregoire helene heloise herve ines irene jeremie jeremy jerome joel \
     joelle jose lea leo leon leonie loic mael maelle maelys melanie melissa michele mickael noe noel noelle noemie oceane \
     raphael regine regis remi remy rene renee sebastien segolene severine solene stephane stephanie theo theodore therese \
     timothee valerie veronique zoe bjorn bjoern gunter guenter gunther guenther jorg joerg jurgen juergen kathe rudiger \
     ruediger soren",
    "bohm boehm forster foerster gross gunther guenther jager jaeger kohler koehler konig koenig kruger krueger moller moeller \
     mueller schafer schaefer schroder schroeder schutz weiss",
];
/// Words that stand before a name.
const TITLES: [&str; 12] = [
    "m.", "mme", "mlle", "monsieur", "madame", "herr", "frau", "mr", "mr.", "mrs", "mrs.", "dr.",
];

/// First names that are also words in the names of columns.
const ORDINARY: &str = "max min jan mar april avril abril mai may june juni juli julio august mark bill will grant rose rosa marine \
    florence virginia georgia victoria carolina nancy lorraine mercedes amber ruby olive iris christian roman noel ada";

/// First names and last names of all languages.
static KNOWN: LazyLock<[HashSet<String>; 2]> = LazyLock::new(|| {
    [0, 1].map(|list| {
        let names = name_lists().flat_map(|lists| lists[list]).copied();
        names.chain(ACCENTED[list].split(' ')).map(fold).collect()
    })
});

/// Returns true for `Hélène` and `JEAN-PIERRE`.
pub fn is_first_name(text: &str) -> bool {
    fold(text).split('-').all(|part| KNOWN[0].contains(part))
}

pub(super) fn is_last_name(text: &str) -> bool {
    KNOWN[1].contains(&fold(text))
}

/// Returns true for a first name or a full name, unless it can be a heading such as `Max` or `April Sales`.
pub(super) fn is_only_a_name(text: &str) -> bool {
    let (start, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    match has_word(ORDINARY, &fold(start)) {
        true => is_last_name(rest),
        false => is_first_name(text) || is_full_name(text),
    }
}

/// Returns true for `Hélène Xyz`, `Mme Xyz`, `DURAND Hélène` and `hélène durand`.
pub(super) fn is_full_name(text: &str) -> bool {
    let Some((start, rest)) = text.split_once(char::is_whitespace) else {
        return false;
    };
    let has_capitals = [start, rest]
        .iter()
        .all(|part| part.starts_with(char::is_uppercase));
    (is_first_name(start) && (has_capitals || is_last_name(rest)))
        || (has_capitals && TITLES.contains(&&*fold(start)))
        || (is_last_name(start.trim_end_matches(',')) && is_first_name(rest))
}
