// Looks up the names of parents by their keys.

/** @import { SaveOptions } from '../snapshot/types.js' */
/** @import { Scanning, Visitor } from './scan.js' */
/** @import { Catalog, Reference, RowId } from './types.js' */
import { entry } from '../erasures/collections.js';
import { joinKey } from './current.js';
import { damageList, finish, scan } from './scan.js';
import { keyText, nameFrom } from './show.js';

/** The memory for all names of a catalog, and the cost of one beside its texts. */
const CACHE_SIZE_MAX = 48 << 20;
const NAME_OVERHEAD = 80;
/** A caller with more keys will come again, so the scan keeps other names too. */
const FEW_KEYS = 200;

/** @typedef {{ names: Map<string, string | null>, isWhole: boolean, lastFound?: RowId }} Known */
/** @typedef {{ size: number, tables: Map<string, Known> }} Cache */
/** @type {WeakMap<Catalog, Cache>} */
const caches = new WeakMap();

/**
 * Returns for each key the name of its parent: null if the snapshot lacks it, and undefined for an empty key and after damage.
 * @param {Catalog} catalog
 * @param {Reference} reference
 * @param {string[][]} values the texts of the referring columns
 * @param {SaveOptions & { locale?: string }} options
 */
export async function findNames(catalog, { parent, parentColumns }, values, { signal, locale = 'en', ...options }) {
  const table = catalog.tables[parent];
  const keys = values.map((texts) => joinKey(texts.map((text, at) => keyText(text, table.columns[parentColumns[at]]))));
  const cache = cacheOf(catalog);
  const known = entry(cache.tables, `${parent} ${parentColumns} ${locale}`, () => ({ names: new Map(), isWhole: false }));
  const wanted = new Set(keys.flatMap((key) => (key === null || known.names.has(key) ? [] : [key])));
  const { damage, onDamage } = damageList(options.onDamage);
  /** @type {(key: string, name: string | null) => void} */
  const keep = (key, name) => {
    if (known.names.has(key)) return;
    known.names.set(key, name);
    cache.size += key.length + (name?.length ?? 0) + NAME_OVERHEAD;
  };
  if (wanted.size && !known.isWhole) {
    let keepsAll = keys.length > FEW_KEYS && table.rows * NAME_OVERHEAD < CACHE_SIZE_MAX / 2;
    // The parents of the next rows mostly follow those of the last ones.
    await scanAround(catalog, parent, { signal, onDamage, from: known.lastFound, readAhead: !catalog.snapshot.isRemote }, (row) => {
      const key = row.key(parentColumns);
      keepsAll &&= cache.size < CACHE_SIZE_MAX;
      const isWanted = key !== null && wanted.delete(key);
      if (isWanted) known.lastFound = row.id();
      if (key !== null && (isWanted || keepsAll)) keep(key, nameFrom(table, (column) => row.text(column), locale));
      return keepsAll || wanted.size > 0;
    });
    known.isWhole ||= keepsAll && !damage.length;
  }
  if (!damage.length) for (const key of wanted) keep(key, null);
  return keys.map((key) => (key === null ? undefined : known.names.get(key)));
}

/** @type {(catalog: Catalog) => Cache} */
function cacheOf(catalog) {
  const known = caches.get(catalog);
  const cache = known && known.size < CACHE_SIZE_MAX ? known : { size: 0, tables: new Map() };
  caches.set(catalog, cache);
  return cache;
}

/**
 * Visits the rows from `from` to the end, and then those before it.
 * @type {(catalog: Catalog, table: number, options: Scanning, visit: Visitor) => Promise<void>}
 */
async function scanAround(catalog, table, { from, ...options }, visit) {
  let goesOn = true;
  await finish(scan(catalog, table, { ...options, from }, (row) => (goesOn = visit(row) !== false)));
  if (from && goesOn) await finish(scan(catalog, table, options, (row) => !row.isAfter(from) && visit(row)));
}
