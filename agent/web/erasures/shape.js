// Tests for the form of decoded JSON and TOML. An unknown member can change the meaning of an erasure, so none is ignored.

/** @typedef {(value: any) => boolean} Test */

/** @type {Test} */
export const isText = (value) => typeof value === 'string';
/** @type {Test} */
export const isBoolean = (value) => typeof value === 'boolean';
/** @type {Test} */
const isObject = (value) => typeof value === 'object' && value !== null && [null, Object.prototype].includes(Object.getPrototypeOf(value));
/** @type {(isValid: Test) => Test} */
export const optional = (isValid) => (value) => value === undefined || isValid(value);
/** @type {(isItem: Test) => Test} */
export const listOf = (isItem) => (value) => Array.isArray(value) && value.every(isItem);
/** @type {(isValue: Test, isKey?: Test) => Test} */
export const tableOf = (isValue, isKey = isText) => (value) => isObject(value)
  && Object.entries(value).every(([key, member]) => isKey(key) && isValue(member));
/** @type {(members: Record<string, Test>) => Test} */
export const objectOf = (members) => (value) => isObject(value)
  && Object.keys(value).every((name) => Object.hasOwn(members, name))
  && Object.entries(members).every(([name, isValid]) => isValid(value[name]));

/**
 * Parses JSON, with each number as its text. Numbers of JavaScript would round hashes and large keys.
 * @param {string} json
 */
export function parseExactly(json) {
  JSON.parse(json);
  return JSON.parse(json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, (token) => (token[0] === '"' ? token : `"${token}"`)));
}
