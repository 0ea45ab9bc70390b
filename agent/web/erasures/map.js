// Parses the map of an erasure. docs/map.md and docs/subjects.md describe its keys.

import { parse } from 'smol-toml';
import { ErasureError } from './errors.js';
import { isBoolean, isText, listOf, objectOf, optional, tableOf } from './shape.js';

/**
 * @typedef {object} DeclaredReference
 * @property {string | string[]} from
 * @property {string | string[]} to
 * @property {string} [path]
 * @property {Record<string, string | bigint | boolean>} [when]
 * @property {boolean} [owned]
 * @typedef {object} PersonalTable
 * @property {string[]} [identifiers]
 * @property {string[]} [via]
 * @property {string[]} [about]
 * @property {string[]} [personalVia]
 * @property {string} [personalWithout]
 * @property {Record<string, string[]>} [tenantsWhen]
 * @property {boolean} [shared]
 * @property {'delete' | 'overwrite' | 'keep'} [erase]
 * @property {string[]} [overwrite]
 * @property {Record<string, string>} [replacements]
 * @property {string} [until]
 * @property {bigint} [years]
 * @property {string} [since]
 * @typedef {object} DatabaseMap
 * @property {DeclaredReference[]} references
 * @property {[string, PersonalTable][]} personal
 * @property {string[]} notPersonal
 * @property {string[]} framework
 * @property {string[]} notTenant
 * @property {string} [tenant]
 * @import { Test } from './shape.js'
 */

const names = optional(listOf(isText));
/** @type {(keys: string, isValid: Test) => Record<string, Test>} */
const each = (keys, isValid) => Object.fromEntries(keys.split(' ').map((key) => [key, isValid]));

const isReference = objectOf({
  ...each('from to', (columns) => isText(columns) || listOf(isText)(columns)),
  ...each('owned joint', optional(isBoolean)),
  path: optional(isText),
  when: optional(tableOf((value) => isText(value) || isBoolean(value) || typeof value === 'bigint')),
});

const isPersonalTable = objectOf({
  ...each('identifiers via about personal-via provided hidden overwrite', names),
  'tenants-when': optional(tableOf(listOf(isText))),
  ...each('shared names-owner', optional(isBoolean)),
  ...each('verified language purpose ground until since personal-without', optional(isText)),
  ...each('descriptions replacements', optional(tableOf(isText))),
  erase: optional((how) => ['delete', 'overwrite', 'keep'].includes(how)),
  years: optional((years) => typeof years === 'bigint' && years >= 0n && years < 256n),
});

const isMap = objectOf({
  ...each('shared exclude framework not-tenant not-personal secret not-secret files open', names),
  ...each('database variable tenant', optional(isText)),
  reference: optional(listOf(isReference)),
  personal: optional(tableOf(isPersonalTable)),
});

/**
 * @param {string} text
 * @returns {DatabaseMap}
 */
export function parseMap(text) {
  /** @type {any} */
  let map;
  try {
    // A stored entry can have this key after a mark.
    map = parse(text.replaceAll('\n#+ personal-without = ', '\npersonal-without = '), { integersAsBigInt: true });
  } catch {
    // The message of the parser would quote the map.
  }
  if (!isMap(map)) throw new ErasureError('later-version', 'the map of an erasure is malformed, or needs a later reader');
  const { reference = [], personal = {}, 'not-personal': notPersonal = [], framework = [], 'not-tenant': notTenant = [], tenant } = map;
  /** @type {[string, PersonalTable][]} */
  const rules = Object.entries(personal).map(([name, rule]) => [name, {
    ...rule, personalVia: rule['personal-via'], personalWithout: rule['personal-without'], tenantsWhen: rule['tenants-when'],
  }]);
  return { references: reference, personal: rules, notPersonal, framework, notTenant, tenant };
}

/**
 * Returns true if a table has one row for each person.
 * @param {PersonalTable} table
 */
export function hasPersons({ shared, via = [], about = [], personalVia = [], identifiers = [] }) {
  return !shared && via.length === 0 && (about.length + personalVia.length === 0 || identifiers.length > 0);
}
