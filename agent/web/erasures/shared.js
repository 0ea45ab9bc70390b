// Finds the rows of shared tables that only the erased person uses, such as an address or an image.

import { drain } from './collections.js';
import { OTHERS } from './tenants.js';

/**
 * @import { Neighbour } from './graph.js'
 * @import { Found } from './search.js'
 */

/**
 * Returns the rows that the person's rows lead to, and that only these and other such rows refer to.
 * @param {Found} found
 */
export function findUnused(found) {
  const needs = findCandidates(found);
  // A cycle of candidates needs no other row.
  for (let size = Infinity; needs.size < size;) {
    size = needs.size;
    for (const [row, needed] of needs) if (needed.some((other) => !needs.has(other))) needs.delete(row);
  }
  return new Set([...needs.keys()].filter((row) => !(found.claims(row) & OTHERS)));
}

/**
 * Returns each candidate with the rows without which it is not the person's.
 * @param {Found} found
 */
function findCandidates(found) {
  const { graph, own } = found;
  /** @type {Map<number, number[]>} */
  const needs = new Map();
  const seen = new Set(own);
  const isShared = (/** @type {number} */ row) => found.ruleOf(row)?.isShared;
  const parents = (/** @type {number} */ row) => graph.parents(row).map((parent) => parent.row).filter(isShared);
  const pending = [...found.left, ...[...own].flatMap(parents)];
  for (const row of drain(pending)) {
    if (seen.has(row) || !isShared(row)) continue;
    seen.add(row);
    const others = graph.children(row).filter((child) => !own.has(child.row) && !isPart(found, child, row)).map((child) => child.row);
    if (!others.every((other) => isShared(other) || found.ruleOf(other)?.via.length)) continue;
    needs.set(row, others);
    const wholes = ['delete', 'overwrite'].includes(found.ruleOf(row)?.treatment ?? '') ? [row] : [];
    for (const whole of drain(wholes)) {
      pending.push(...parents(whole));
      for (const child of graph.children(whole)) {
        if (seen.has(child.row) || !isPart(found, child, whole)) continue;
        seen.add(child.row);
        needs.set(child.row, [whole]);
        wholes.push(child.row);
      }
    }
  }
  return needs;
}

/**
 * Returns true for a row that belongs only to `whole`, such as the thumbnail of an image.
 * @param {Found} found
 * @param {Neighbour} child
 * @param {number} whole
 */
function isPart(found, { row, reference }, whole) {
  const { graph, rules } = found;
  return rules.isVia(reference) && !found.ruleOf(row)?.identifiers.length
    && graph.parents(row).every((parent) => parent.row === whole || !rules.isVia(parent.reference));
}
