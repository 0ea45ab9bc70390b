// The meaning of usual names of tables and columns. It decides only on how rows are presented.

/** @import { ColumnInfo, TableInfo } from './types.js' */
import { singular, words } from '../erasures/names.js';

/** @param {string[]} patterns */
const anyOf = (...patterns) => new RegExp(`^(?:${patterns.join('|')})$`);

/** The tables of frameworks, as in store/owners/conventions. */
const INTERNAL = anyOf(
  'django_(migrations|content_type|session|celery_.*|q_.*|tasks_database_.*)', 'auth_permission', 'south_migrationhistory',
  'user_sessions_session', 'usersessions_usersession', 'captcha_captchastore', 'wagtailcore_locale', 'wagtailadmin_editingsession',
  '(schema|data|prisma|knex|sqlx|diesel_schema|drizzle|gorp)_migrations(_lock)?', 'ar_internal_metadata', 'delayed_jobs', 'good_job.*',
  'que_(jobs|lockers|values)', 'solid_(queue|cache|cable)_.*', 'alembic_version.*', 'migrate_version', 'celery_task(set)?meta',
  'kombu_(message|queue)', 'apscheduler_jobs', 'ab_(permission|view_menu|permission_view)', 'flyway_schema_history',
  'databasechangelog(lock)?', 'sequelize_meta', 'efmigrations_history', 'goose_db_version', 'doctrine_migration_versions',
  'schema_(compat_)?versions?', 'applied_(schema_deltas|module_schemas)', 'typeorm_metadata', 'pgmigrations', 'phinxlog', 'spatial_ref_sys',
);
/** @type {[RegExp, string[]][]} names that applications use too, with the columns that only the framework's table has */
const INTERNAL_WITH = [
  [anyOf('migrations'), ['batch']],
  [anyOf('migrations'), ['version']],
  [anyOf('migrations'), ['timestamp', 'name']],
  [anyOf('migrations'), ['hash', 'executed_at']],
  [anyOf('sessions?'), ['session_id', 'data']],
  [anyOf('sessions?'), ['payload', 'last_activity']],
  [anyOf('sessions?'), ['session_token', 'expires']],
  [anyOf('sessions?'), ['sid', 'sess']],
  [anyOf('cache(_locks)?'), ['key', 'expiration']],
  [anyOf('(failed_)?jobs'), ['queue', 'payload']],
  [anyOf('job_batches'), ['pending_jobs']],
];
const FIRST_NAME = anyOf('first_?name', 'given_?name', 'forename', 'prenom', 'vorname');
const LAST_NAME = anyOf('last_?name', 'family_?name', 'surname', 'nom(_de_famille)?', 'nachname', 'name');
const NUMBERING = anyOf('(@_?)?(number|no|nr|num|numero)', '(no|num|numero)_@');
/** The columns that name a row, the best first. `@` is the last word of the table's name. */
const NAMING = [
  anyOf('(@_?|full_?|display_?)?name(_cached)?', 'nom(_@|_complet)?', 'raison_sociale'),
  anyOf('full_@_(no|number)', '@_?(no|number)_full'),
  anyOf('(@_?)?(title|label)', 'titre', 'libelle', 'intitule', 'designation'),
  NUMBERING,
  anyOf('(@_?)?(code|reference|ref|sku)', 'subject', 'sujet', 'objet', '@'),
  anyOf('attendee_name(_cached)?', 'company(_?name)?', 'societe', 'entreprise'),
  anyOf('user_?name', 'login', 'file_?name', 'last_?name', 'first_?name'),
  anyOf('e_?mail(_address)?', 'courriel', 'slug', 'identifier', 'description'),
  anyOf('.*_name(_cached)?'),
];
const NO_AMOUNT = anyOf(
  '(.*_)?(id|uid|fk|pk|key|no|nr|num|number|code|ref|year|month|day|date|at|on|by|timestamp|position|positionid|rank|index|version)',
  '(.*_)?(status|state|type|kind|level|priority|rate|ratio|percent|zip|zipcode|postcode|phone|fax|lat|latitude|lon|lng|longitude)',
  '(id|no|numero|code|ref|annee|mois|date|taux|statut|etat|tel|telephone|siren|siret|cp|is|has)(_.*)?', '(sort_)?order', 'age',
);
const AMOUNT = anyOf('(total|amount|price|cost|montant|prix)(_.*)?');
const STATUS = anyOf('status', 'state', 'statut', 'etat', '(is_)?(un)?paid', '(im)?payee?', 'reglee?');
const CATEGORY = anyOf('(.*_)?(status|statut|etat|type|kind|category|categorie|currency|devise)(_.*)?');
const SECRET = anyOf('(.*_)?(password|secret|token|hash|salt)(_.*)?');

/** @param {string} name */
const snake = (name) => words(name).join('_');

/**
 * @param {string} name with or without a schema
 * @param {{ name: string }[]} columns
 */
export function isInternal(name, columns) {
  const short = snake(name.slice(name.lastIndexOf('.') + 1));
  const has = (/** @type {string} */ wanted) => columns.some((column) => snake(column.name) === wanted);
  return INTERNAL.test(short) || INTERNAL_WITH.some(([pattern, needed]) => pattern.test(short) && needed.every(has));
}

/**
 * Returns false for the name of numbers whose sum means nothing.
 * @param {string} name
 */
export function isAmount(name) {
  const plain = snake(name);
  return !NO_AMOUNT.test(plain) || (AMOUNT.test(plain) && !plain.endsWith('_id'));
}

/**
 * Returns the columns that name a row, and those that stand in if they are empty.
 * @param {TableInfo} table
 */
export function namingOf({ name, columns }) {
  const own = singular(words(name).at(-1) ?? '');
  const names = columns.map((column) => snake(column.name));
  const matching = (/** @type {RegExp} */ pattern) => [...columns.keys()].filter((at) => {
    const { kind, reference } = columns[at];
    const isTranslated = kind === 'json' && /^(name|title|label)$/.test(names[at]);
    const fits = kind === 'text' || isTranslated || (kind === 'integer' && pattern === NUMBERING);
    return fits && reference === undefined && (pattern.test(names[at]) || pattern.test(names[at].replace(own, '@')));
  });
  const ranked = [...new Set(NAMING.flatMap(matching))];
  const person = [FIRST_NAME, LAST_NAME].flatMap((pattern) => matching(pattern).sort(byLength(names)).slice(0, 1));
  const naming = person.length === 2 ? person : ranked.slice(0, 1);
  return { naming, spareNaming: ranked.filter((at) => !naming.includes(at)).slice(0, 3) };
}

/**
 * Puts `last_name` before `name`.
 * @type {(names: string[]) => (first: number, second: number) => number}
 */
const byLength = (names) => (first, second) => names[second].length - names[first].length;

/** The result of `facetRank` for a column such as `status` or `paid`. */
export const STATUS_RANK = 5;

/**
 * Returns a higher number for a column by whose values users are more likely to filter, and 0 for a useless one.
 * @param {ColumnInfo} column
 * @param {TableInfo} table
 */
export function facetRank({ name, kind, values, reference, hasSum, isHidden }, table) {
  const plain = snake(name);
  if (isHidden || !['text', 'integer', 'boolean'].includes(kind) || SECRET.test(plain)) return 0;
  const isRegion = plain === 'state' && table.columns.some((column) => /^(city|country)$/i.test(column.name));
  if (STATUS.test(plain) && !isRegion) return STATUS_RANK;
  if (values || CATEGORY.test(plain)) return 4;
  if (kind === 'boolean') return 3;
  if (reference !== undefined) return 2;
  return hasSum ? 0 : 1;
}
