// Words in the names of tables and columns, and the columns whose values tell a row from another one with the same key.

/** @import { Domain } from './domain.js' */

/** Last words of names such as `email_status`, which do not hold what their first word says. */
const QUALIFIERS = wordSet(`id status state type kind role plan currency locale language country code category unit version level mode theme color
  zone timezone at on count`);

/** Words in the names of columns. The first match decides. Lists of erasures depend on them, so they never change. */
const MEANINGS = [
  ['telling', 'password passwd pwd token secret apikey salt otp cvv cvv2 cvc pin'],
  ['text', 'email mail courriel correo'],
  ['telling', `phone telephone tel mobile fax telefon telefono portable iban cardnumber creditcard ccnumber pan ip ipaddress ssn nir siren siret
    dni nie nif taxid steuerid passport nationalid vatnumber vatid`],
  ['birth', 'birth birthday birthdate dob born naissance geburtsdatum nacimiento'],
  ['text', 'username login nickname handle assignee author'],
  ['telling', 'firstname givenname forename middlename prenom vorname lastname surname familyname maiden nom nachname apellido apellidos'],
  ['postcode', 'zip zipcode postcode postal plz'],
  ['common', 'city town ville stadt ort ciudad'],
  ['telling', 'address street adresse rue strasse direccion latitude longitude lat lon lng'],
  ['common', 'gender sex sexe geschlecht age nationality'],
  ['text', 'body note notes comment message bio description subject content'],
  ['common', 'religion diagnosis disease health ethnicity race salary income orientation disability'],
  ['text', 'name fullname nombre'],
].map(([meaning, list]) => ({ meaning, list: wordSet(list) }));

const PLURALS = [
  ['people', 'person'], ['children', 'child'], ['sses', 'ss'], ['statuses', 'status'], ['ches', 'ch'], ['shes', 'sh'], ['xes', 'x'], ['ss', 'ss'],
  ['status', 'status'], ['salaries', 'salarie'], ['movies', 'movie'], ['cookies', 'cookie'], ['ies', 'y'], ['s', ''],
];
/** @type {Record<string, string>} letters that Unicode does not decompose */
const BASE_LETTERS = { ß: 'ss', œ: 'oe', æ: 'ae', þ: 'th', ø: 'o', đ: 'd', ð: 'd', ł: 'l', ħ: 'h', ı: 'i' };

/**
 * @param {string} name
 * @param {Domain} domain
 */
export function isTelling(name, { sql, kind, isText, isNumber, isStrict }) {
  const isTime = sql.startsWith('timestamp') || (isStrict && sql.startsWith('datetime'));
  if ((name.toLowerCase().startsWith('created') && isTime) || kind === 'uuid' || kind === 'ip') return true;
  const parts = splitName(name);
  const isQualified = QUALIFIERS.has(parts[parts.length - 1]);
  const meaning = MEANINGS.find(({ meaning, list }) => {
    const singles = !isQualified || meaning === 'birth' || meaning === 'postcode' ? parts : [];
    return [...joined(parts, 2), ...singles].some((word) => list.has(word));
  })?.meaning;
  if (kind === 'date') return meaning === 'birth';
  return meaning === 'text' ? isText : (meaning === 'telling' || meaning === 'birth') && (isText || isNumber);
}

/**
 * Returns the words of a name, in lower case and without accents.
 * @param {string} name
 */
export function words(name) {
  const fold = (/** @type {string} */ word) => word.normalize('NFKD').replace(/[\u0300-\u036f]/g, '')
    .replace(/./g, (letter) => BASE_LETTERS[letter] ?? letter);
  return splitName(name.normalize('NFC')).filter(Boolean).map(fold);
}

/** @param {string} word */
export function singular(word) {
  const [plural, ending] = PLURALS.find(([plural]) => word.endsWith(plural)) ?? ['', ''];
  return word.slice(0, word.length - plural.length) + ending;
}

/**
 * Returns the same text for `OrderLine`, `order_lines` and `orderline`.
 * @param {string[]} parts
 */
export function entity(parts) {
  return parts.map(singular).join('');
}

/**
 * Joins each run of consecutive words.
 * @param {string[]} parts
 * @param {number} length
 */
export function joined(parts, length) {
  return parts.slice(length - 1).map((_, start) => parts.slice(start, start + length).join(''));
}

/** @param {string} list */
export function wordSet(list) {
  return new Set(list.split(/\s+/).filter(Boolean));
}

/**
 * Splits `billingAddress_2` into `billing`, `address` and `2`.
 * @param {string} name
 */
function splitName(name) {
  return name.split(/(?<=\p{Lowercase})(?=\p{Uppercase})|[^\p{Alphabetic}\p{N}]/u).map((word) => word.toLowerCase());
}
