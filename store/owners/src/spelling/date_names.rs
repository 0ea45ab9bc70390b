//! Names of months and weekdays in English, French and German.

use std::{collections::HashMap, sync::LazyLock};

use super::letters::{composed, fold};

/// Full names come first, so that `mai` counts as one unless other values are abbreviated.
const MONTHS: [&str; 16] = [
    "january february march april may june july august september october november december",
    "janvier février mars avril mai juin juillet août septembre octobre novembre décembre",
    "januar februar märz april mai juni juli august september oktober november dezember",
    "januar februar maerz april mai juni juli august september oktober november dezember",
    "jan feb mar apr may jun jul aug sep oct nov dec",
    "jan feb mar apr may jun jul aug sept oct nov dec",
    "jan. feb. mar. apr. may jun. jul. aug. sep. oct. nov. dec.",
    "jan. feb. march april may june july aug. sept. oct. nov. dec.",
    "janv. févr. mars avr. mai juin juil. août sept. oct. nov. déc.",
    "jan. fév. mars avr. mai juin juill. août sep. oct. nov. déc.",
    "janv févr mars avr mai juin juil août sept oct nov déc",
    "jan fév mar avr mai jun jul aoû sep oct nov déc",
    "jan. feb. märz apr. mai juni juli aug. sept. okt. nov. dez.",
    "jan feb mär apr mai jun jul aug sep okt nov dez",
    "jan feb mrz apr mai jun jul aug sep okt nov dez",
    "jänner februar märz april mai juni juli august september oktober november dezember",
];
/// The lists in [`MONTHS`] of each language, as [`Lists`].
pub(super) const FRENCH: Lists = lists(&[1, 8, 9, 10, 11]);
pub(super) const GERMAN: Lists = lists(&[2, 3, 12, 13, 14, 15]);

const WEEKDAYS: [&str; 8] = [
    "monday tuesday wednesday thursday friday saturday sunday",
    "lundi mardi mercredi jeudi vendredi samedi dimanche",
    "montag dienstag mittwoch donnerstag freitag samstag sonntag",
    "mon tue wed thu fri sat sun",
    "lun. mar. mer. jeu. ven. sam. dim.",
    "lun mar mer jeu ven sam dim",
    "mo. di. mi. do. fr. sa. so.",
    "mo di mi do fr sa so",
];

pub(super) static MONTH_NAMES: LazyLock<Names> = LazyLock::new(|| Names::new(&MONTHS));
pub(super) static WEEKDAY_NAMES: LazyLock<Names> = LazyLock::new(|| Names::new(&WEEKDAYS));

/// Set of lists of names. Each list has two bits: with its accents, and without them.
pub(super) type Lists = u32;

const fn lists(positions: &[u32]) -> Lists {
    match positions {
        [] => 0,
        [first, rest @ ..] => 3 << (2 * *first) | lists(rest),
    }
}

pub(super) struct Names {
    lists: Vec<Vec<String>>,
    /// For each name, its number from 1, and the lists that have it.
    numbers: HashMap<String, (i16, Lists)>,
}

impl Names {
    fn new(lists: &[&str]) -> Self {
        let lists: Vec<Vec<String>> = lists
            .iter()
            .flat_map(|list| [(*list).to_owned(), fold(list)])
            .map(|list| list.split(' ').map(str::to_owned).collect())
            .collect();
        let mut numbers = HashMap::new();
        for (position, list) in lists.iter().enumerate() {
            for (number, name) in (1..).zip(list) {
                numbers.entry(name.clone()).or_insert((number, 0)).1 |= 1 << position;
            }
        }
        Self { lists, numbers }
    }

    /// Returns the number of a name, and the lists that have it.
    pub(super) fn find(&self, name: &str) -> Option<(i16, Lists)> {
        self.numbers.get(&composed(name).to_lowercase()).copied()
    }

    /// Returns a name from the first of `lists`, with the capitals of `model`.
    pub(super) fn write(&self, number: i8, lists: Lists, model: &str) -> String {
        let name = &self.lists[lists.trailing_zeros() as usize][number as usize - 1];
        if !model.contains(char::is_lowercase) {
            return name.to_uppercase();
        }
        let mut letters = name.chars();
        match letters.next() {
            Some(first) if model.starts_with(char::is_uppercase) => {
                first.to_uppercase().chain(letters).collect()
            }
            _ => name.clone(),
        }
    }
}
