// Limits the rows of a person to one tenant.
//
// A row without a tenant, such as the account of a user, counts for each tenant whose rows refer to it. The rows that belong to it,
// such as its sessions, count for the same tenants.

import { drain } from './collections.js';
import { keyOf } from './person.js';
import { OTHERS, OWN } from './tenants.js';

/**
 * @import { Person } from './person.js'
 * @import { Found } from './search.js'
 */

/**
 * Moves the rows that an erasure for the tenant must not change from `own` to `spared`.
 * @param {Found} found
 * @param {Person} person
 */
export async function limit(found, person) {
  const { graph, own, foreign, naming } = found;
  const claims = new Map([...own].map((row) => [row, found.claims(row)]));
  const tenantless = new Set([...own].filter((row) => claims.get(row) === 0));
  for (const row of own) {
    // An earlier erasure for this tenant deleted its parent.
    if (tenantless.has(row) && found.orphans.has(row)) add(claims, row, OWN);
    for (const child of graph.children(row).filter((one) => !own.has(one.row))) {
      const ofChild = found.claims(child.row);
      if (ofChild & OTHERS) foreign.add(child.row);
      if (tenantless.has(row)) add(claims, row, ofChild);
    }
  }
  passUp(found, tenantless, claims);
  // Erases or spares the same rows of persons as the live erasure, whichever tenants needed them in this state.
  await found.read([...own].filter((row) => person.isSpared.size > 0 && person.rows.has(graph.locate(row).table.name)), (number, row) => {
    const isSpared = person.isSpared.get(keyOf(row));
    if (isSpared !== undefined && !found.tenants.isForeign(row)) claims.set(number, isSpared ? OWN | OTHERS : OWN);
  });
  passDown(found, tenantless, claims);
  for (const [row, claim] of claims) {
    if (claim === OWN) continue;
    own.delete(row);
    foreign.add(row);
    found.spared.add(row);
  }
  for (const row of naming.keys()) if (found.claims(row) !== OWN) naming.delete(row);
}

/**
 * Gives each row the claims on the rows that need it.
 * @param {Found} found
 * @param {Set<number>} tenantless
 * @param {Map<number, number>} claims
 */
function passUp({ graph, rules }, tenantless, claims) {
  const pending = [...claims.keys()];
  for (const child of drain(pending)) {
    const claim = claims.get(child) ?? 0;
    for (const { row, reference } of graph.parents(child)) {
      // A row of another tenant does not become ours because ours belongs to it.
      const mask = rules.isVia(reference) ? OTHERS : 0;
      if (add(claims, row, tenantless.has(row) ? claim : claim & mask)) pending.push(row);
    }
  }
}

/**
 * Gives each row without a tenant the claims on the row that it belongs to, unless only other tenants use it.
 * @param {Found} found
 * @param {Set<number>} tenantless
 * @param {Map<number, number>} claims
 */
function passDown({ graph, rules }, tenantless, claims) {
  // The order decides on rows that belong to several.
  const pending = [...tenantless].sort((left, right) => left - right);
  for (const parent of drain(pending)) {
    const claim = claims.get(parent) ?? 0;
    for (const { row, reference } of graph.children(parent).sort((left, right) => left.row - right.row)) {
      const inherits = tenantless.has(row) && (rules.isVia(reference) || rules.namesAnOwner(reference));
      if (inherits && claims.get(row) !== OTHERS && add(claims, row, claim)) pending.push(row);
    }
  }
}

/**
 * Returns true if this changed the claims on one of the person's rows.
 * @param {Map<number, number>} claims
 * @param {number} row
 * @param {number} claim
 */
function add(claims, row, claim) {
  const known = claims.get(row);
  if (known === undefined) return false;
  claims.set(row, known | claim);
  return (known | claim) !== known;
}
