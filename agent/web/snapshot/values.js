/** @import { Value } from './types.js' */
import { hex } from './bytes.js';

/**
 * Returns a value as `souverain dump` spells it in CSV, or null for NULL.
 * @param {Value} value
 */
export function valueText(value) {
  if (value === null || typeof value === 'string') return value;
  if (value instanceof Uint8Array) return `\\x${hex(value)}`;
  return 'number' in value ? value.number : value.json;
}
