// Operations on sets and maps that older browsers lack.

/**
 * Returns the value of a key, which it adds first if it is absent.
 * @template K, V
 * @param {Map<K, V>} map
 * @param {K} key
 * @param {() => NoInfer<V>} create
 */
export function entry(map, key, create) {
  if (!map.has(key)) map.set(key, create());
  return /** @type {V} */ (map.get(key));
}

/**
 * @template T
 * @param {Set<T>} set
 * @param {Iterable<T>} items
 */
export function addAll(set, items) {
  for (const item of items) set.add(item);
}

/**
 * @template T
 * @param {Iterable<T>} items
 * @param {Set<T>} set
 */
export function overlaps(items, set) {
  for (const item of items) if (set.has(item)) return true;
  return false;
}

/**
 * Takes items from the end of a list until it is empty. The caller can add more meanwhile.
 * @template T
 * @param {T[]} pending
 */
export function* drain(pending) {
  while (pending.length > 0) yield /** @type {T} */ (pending.pop());
}
