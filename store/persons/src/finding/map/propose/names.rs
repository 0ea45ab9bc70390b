//! Words that say whose rows a table has, and which of their values the person provided.

use tables::schema::Table;

use owners::{
    detect::{Kind, column::Category, column_name::has_word},
    model::names::{category, is_named, short_name, singular, words},
};

/// Words for persons who are served. A row that names one of them and an employee is theirs.
pub(super) const SERVED: &str = "customer client patient student subscriber candidate member contact guest kunde kunden cliente membre";
/// Words for rows that concern one person alone, so that all rows below them do too.
pub(super) const PRIVATE: &str = "order cart basket invoice payment subscription purchase sale rental booking reservation shipment \
    delivery refund return transaction account profile session device token credential identity factor address emailaddress wallet \
    card contract loan prescription appointment enrollment enrolment membership wishlist line item header commande facture panier \
    paiement bestellung rechnung";
/// Words in the names of tables whose rows describe users, or log them in.
pub(super) const MEMBERS: &str = "user member membership employee staff person personal collaborator utilisateur membre salarie \
    benutzer verification password login mfa otp totp webauthn twofactor";
/// Words for rows that are of no use without the account of their user.
pub(super) const ACCOUNT_PARTS: &str = "session token passkey credential identity factor authenticator secret password key device \
    login profile avatar preference notification favorite favourite bookmark consent grant access permission assignment \
    participant watcher follower address emailaddress phone";
/// Words for rows in which users speak for themselves.
pub(super) const UTTERANCES: &str = "comment message post reply review rating reaction like vote feedback chat conversation commentaire";
/// Words for rows whose user is a customer of the tenant, unless they name another customer.
pub(super) const PURCHASES: &str = "order cart basket wishlist booking reservation appointment visit enrollment enrolment \
    registration prescription commande panier bestellung";
/// Words in the names of references to the user who entered a record.
pub(super) const ENTERERS: &str = "creator created entered editor uploader actor";
/// Words for the records of what users did.
pub(super) const LOGS: &str = "log logentry audit activity event history trail";
/// Words for the parts of what a person wrote. Answers, votes and comments are not among them: others write those.
pub(super) const PARTS: &str = "item line detail tag tagging version revision translation attachment file image photo setting \
    preference field question option choice section block step meta metadata category label text address token notification";
/// Words for rows that describe a person, although the person's row refers to them.
pub(super) const BELONGINGS: &str = "address adresse anschrift profile profil phone email emailaddress creditcard card passport \
    identity avatar blob detail info contact";
/// Words for tables with the e-mail addresses of persons.
pub(super) const ADDRESSES: &str = "email emailaddress useremail courriel";
/// Words for the proof that an address is that of its person.
pub(super) const PROOFS: &str = "verified confirmed validated activated";
/// Words for persons without an account, who write to the holder of one.
pub(super) const OUTSIDERS: &str = "requester reporter visitor submitter respondent applicant lead";
/// Words for rows that others fill in, and for the parts that their author writes.
pub(super) const FORMS: &str = "form survey poll questionnaire quiz petition";
pub(super) const FORM_PARTS: &str =
    "field question option choice section step version revision translation setting";
/// Words for content that can be a person's own, such as a picture.
pub(super) const UPLOADS: &str =
    "image photo picture scan media file upload attachment document data";
/// Words for rows whose payload can be about anybody.
pub(super) const RECORDS: &str = "job task log event audit message mail notification execution";
/// Words for rows that a program makes from another row.
pub(super) const RENDITIONS: &str = "variant rendition thumbnail preview";
/// Words for tables and columns that the operator derives or observes, and that the person did not provide.
const DERIVED: &str = "score risk internal segment rank flag admin log audit session token invoice facture created updated \
    deleted last status state role verified staff superuser joined";

/// Returns true if the names suggest that the person entered the values of a column.
pub(super) fn is_provided(table: &Table, column: usize) -> bool {
    let is_derived = |words: &[String]| words.iter().any(|word| has_word(DERIVED, &singular(word)));
    let own = words(&table.columns[column].name);
    let has_postcode =
        || (0..table.columns.len()).any(|other| category(table, other) == Category::Postcode);
    let is_entered = match category(table, column) {
        Category::Structured(Kind::IpAddress) => false,
        Category::LastName | Category::Code => true,
        _ if own.last().is_some_and(|last| last == "id") => false,
        _ if own.iter().any(|word| has_word("marital civil", word)) => true,
        _ if own.last().is_some_and(|last| last == "state") && has_postcode() => true,
        _ if own == ["score"] => is_named(table, "review rating vote feedback"),
        _ => !is_derived(&own),
    };
    is_entered && !is_derived(&words(short_name(table)))
}
