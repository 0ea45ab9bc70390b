//! Words by which a draft tells the names of persons from those of things. All are in the singular.

use owners::{
    detect::{
        column::Category,
        column_name::{ColumnName, has_word},
    },
    model::{names, secrets::is_secret_member},
};

/// Things of which the world has one list.
pub(super) const CATALOGUES: &str = "country countryregion nation nationality language locale currency timezone continent \
    stateprovince province pays langue devise land sprache";
/// Things that users name, even if no reference says so.
pub(super) const WRITTEN: &str = "event task job item article collection channel group action tag";
/// Tables whose rows are things, and first words of names such as `product_name`.
pub(super) const THINGS: &str = "zone region state integration connector subscription claim clean instance server host site database bucket index territory product productcategory productsubcategory productmodel article item sku brand \
    category subcategory genre tag taxonomy gateway provider processor carrier shipmethod method plan tier feature flag \
    role permission group type kind status priority unit unitmeasure measure color colour size format mediatype mimetype \
    culture department shift reason channel queue workflow collection plugin module app application theme metric tax \
    event action job task service field column table schema class model attribute property option setting native english \
    produit categorie produkt kategorie";
/// Words for persons, besides those that make a table one of persons.
pub(super) const PERSONS: &str = "author actor artist guest visitor attendee participant signer submitter signatory recipient \
    sender receiver owner holder cardholder buyer seller payer payee beneficiary driver passenger traveler traveller \
    teacher doctor parent child mother father spouse partner friend lead applicant volunteer donor player staff agent \
    manager reviewer approver assignee profile account identity invitation invitee admin administrator operator \
    emergency billing shipping full real legal display given family preferred nick screen";
/// Last words of columns that name the thing in their row.
pub(super) const THING_COLUMNS: &str =
    "name label title id code key symbol abbreviation nom libelle bezeichnung";
/// Last words of columns with categories, besides those that detection knows.
pub(super) const CATEGORIES: &str = "action event operation verb provider gateway method channel format source scope aud class \
    model engine driver backend strategy algorithm protocol scheme priority severity visibility stage step phase \
    permission ability relation lang tz colour size queue environment env platform discriminator mimetype extension \
    frequency interval period direction alignment align layout style variant tier rating feature brand genre department region cron \
    membership";
/// Last words of columns in which programs look things up.
pub(super) const LOOKUPS: &str = "key codename module app field column table attribute template view controller \
    handler namespace command job task topic spec sku icon";
/// Last words of columns that are parts of URLs. People can choose their values.
pub(super) const ROUTES: &str = "slug path permalink route domain subdomain host hostname";
/// Last words of columns with the place of a row in a tree, or with a version.
pub(super) const POSITIONS: &str = "path ancestry lineage version";
/// Last words of columns whose random values may grant access.
pub(super) const KEYS: &str = "key code signature signing seed sid ticket slug";
/// Last words of columns that hold the name of a person, even if it is only one word.
pub(super) const ROLES: &str =
    "driver guest doctor teacher holder signer passenger manager customer client patient employee";
/// Last words in the keys of settings that can be secret, although they name no secret by themselves.
const CREDENTIALS: &str = "key code mfa 2fa bind seed signature signing auth";
/// Last words of columns that name the account of a person, if they hold text.
pub(super) const ACCOUNTS: &str =
    "by user owner actor sender recipient creator reviewer approver whodunnit";
/// Words in the names of dates that are no dates of birth, however old they are.
pub(super) const EVENTS: &str = "at on created create updated update modified last start end due order payment invoice rental \
    return ship published applied expiry expires timestamp time";
/// Last words of columns with the keys of settings, from the clearest one.
pub(super) const SETTING_KEYS: &str = "key k var name setting option attribute field code";
/// Names of accounts and words in notes that belong to nobody.
const ORDINARY: &str = "administrator admins editor editors moderator moderators manager managers support system systems \
    service services default anonymous unknown deleted removed public private internal external member members author \
    authors viewer viewers reader writer reviewer approver operator superuser superadmin sysadmin webmaster postmaster \
    postgres database developer developers tester testing example sample customer customers client contact account \
    accounts billing finance marketing office security import importer export backup active inactive pending \
    enabled disabled password secret changeme content street localhost authenticated";

/// Words in headings of two or three words, which tell them from the names of persons.
const HEADINGS: &str = "a an the our my your us we all and or of for to in on at with about contact home welcome hello world \
    new news blog post page index privacy policy term legal notice help faq guide getting started first second third \
    report annual monthly weekly spring summer autumn winter sale pricing team story case study press release job career \
    test example sample draft form landing search gallery notre nos mention qui uber uns impressum";

/// Returns true for two or three words that are no usual ones of headings, in any case and with any separators.
pub(super) fn may_be_name(text: &str) -> bool {
    let words = names::words(text);
    let is_rare = |word: &String| {
        word.chars().all(char::is_alphabetic)
            && !has_word(HEADINGS, word)
            && !has_word(HEADINGS, &names::singular(word))
            && !is_known(word)
    };
    (2..=3).contains(&words.len()) && words.iter().all(is_rare)
}

/// Returns true for a word, an address or a number that belongs to no person.
pub(super) fn is_ordinary(text: &str) -> bool {
    let text = text.to_lowercase();
    has_word(ORDINARY, &text) || has_word("127.0.0.1 0.0.0.0 192.0.2.1", &text)
}

/// Returns true for a word that programmers choose as a name.
pub(super) fn is_known(word: &str) -> bool {
    let word = names::singular(&word.to_lowercase());
    let mut lists = [CATALOGUES, THINGS, PERSONS, CATEGORIES, LOOKUPS, ROUTES].into_iter();
    lists.any(|list| has_word(list, &word))
}

pub(super) fn is_file_name(text: &str) -> bool {
    let endings = "pdf doc docx xls xlsx odt txt csv png jpg jpeg gif heic zip gpx mp3 mp4";
    (text.rsplit_once('.')).is_some_and(|(_, ending)| has_word(endings, &ending.to_lowercase()))
}

/// Returns true if the last word of a name is in a list.
pub(super) fn ends_with(words: &[String], list: &str) -> bool {
    words
        .last()
        .is_some_and(|word| has_word(list, word) || has_word(list, &names::singular(word)))
}

pub(super) fn names_person(words: &[String]) -> bool {
    ends_with(words, PERSONS) || ends_with(words, names::PERSONS)
}

/// Returns true if the key of a setting names a secret or personal data.
pub(super) fn is_private(key: &str) -> bool {
    let words = names::words(key);
    let names_thing = words.len() > 1 && ends_with(&words[..words.len() - 1], CATALOGUES);
    let is_personal = |(category, _): (Category, _)| match category {
        Category::FreeText => ColumnName::new(&words[words.len() - 1])
            .category()
            .is_some(),
        _ => {
            category.is_identifier()
                || category.is_quasi_identifier()
                || category == Category::Sensitive
        }
    };
    is_secret_member(key)
        || (ends_with(&words, CREDENTIALS) && !names_thing)
        || ends_with(&words, ACCOUNTS)
        || ColumnName::new(key).category().is_some_and(is_personal)
}

/// Returns true if the key of a setting says that its value is one of a few choices, such as `English`.
pub(super) fn names_choice(key: &str) -> bool {
    let words = names::words(key);
    [CATALOGUES, CATEGORIES, "theme mode plan type"]
        .iter()
        .any(|list| ends_with(&words, list))
}
