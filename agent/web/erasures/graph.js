// The graph of the references between rows. The rows of its tables have consecutive numbers.

import { drain, entry } from './collections.js';
import { ensureFits, ensureSupported } from './errors.js';
import { Timeline, canOrder, periodPart } from './periods.js';
import { keyText, namedKeys } from './references.js';

/**
 * @import { Database, Row } from './database.js'
 * @import { Reference } from './references.js'
 * @import { Table } from './schema.js'
 * @typedef {{ row: number, reference: Reference }} Neighbour
 * @typedef {Map<string, number | number[] | Timeline>} RowsByKey
 */

/** Limits that keep the memory of a search at about 200 MiB. */
const ROWS_MAX = 4_000_000;
const KEYS_MAX = 1_500_000;
const EDGES_MAX = 4_000_000;
/** Maximum number of rows with the same key, unless the reference starts at a unique key. */
const PARENTS_MAX = 1024;
/** Number of a parent that the snapshot does not have, and end of a list of edges. */
const NONE = -1;
/** Fields of an edge. The last two link it to the next edges of the same child and of the same parent. */
const [CHILD, PARENT, REFERENCE, NEXT_OF_CHILD, NEXT_OF_PARENT, EDGE_SIZE] = [0, 1, 2, 3, 4, 5];
const TOO_LARGE = 'the database has too many linked rows for a search in a browser';

export class Graph {
  /** @type {Map<Table, number>} number of the first row of each table */
  #starts = new Map();
  #edges = new Int32Array(1024 * EDGE_SIZE);
  #end = 0;
  #firstOfChild;
  #firstOfParent;

  /**
   * Reads the keys of some tables, which include both ends of each reference.
   * @param {Database} database
   * @param {Table[]} tables
   * @param {Reference[]} references
   */
  static async read(database, tables, references) {
    const graph = new Graph(tables, references);
    const parents = await graph.#readParents(database);
    for (const table of tables) {
      const own = [...references.entries()].filter(([, { child }]) => child.table === table);
      if (own.length > 0) await database.scan(table, (row) => own.forEach(([index]) => graph.#link(row, index, parents[index])));
    }
    return graph;
  }

  /**
   * @param {Table[]} tables
   * @param {Reference[]} references
   */
  constructor(tables, references) {
    this.size = 0;
    for (const table of tables) {
      this.#starts.set(table, this.size);
      this.size += table.stream.rows ?? 0;
    }
    ensureSupported(this.size <= ROWS_MAX, TOO_LARGE);
    this.tables = tables;
    this.references = references;
    this.#firstOfChild = new Int32Array(this.size).fill(NONE);
    this.#firstOfParent = new Int32Array(this.size).fill(NONE);
  }

  /** @param {Table} table */
  has(table) {
    return this.#starts.has(table);
  }

  /**
   * Returns the number of a row, whose table must be in the graph.
   * @param {{ table: Table, position: number }} row
   */
  number({ table, position }) {
    return (this.#starts.get(table) ?? NaN) + position;
  }

  /** @param {number} row */
  locate(row) {
    const table = /** @type {Table} */ (this.tables.findLast((one) => (this.#starts.get(one) ?? NaN) <= row));
    return { table, position: row - this.number({ table, position: 0 }) };
  }

  /** @param {number} row */
  parents(row) {
    return this.#neighbours(this.#firstOfChild[row], PARENT, NEXT_OF_CHILD).filter((parent) => parent.row !== NONE);
  }

  /**
   * Returns the references by which a row names parents that the snapshot does not have.
   * @param {number} row
   */
  dangling(row) {
    return this.#neighbours(this.#firstOfChild[row], PARENT, NEXT_OF_CHILD).filter((parent) => parent.row === NONE).map(({ reference }) => reference);
  }

  /** @param {number} row */
  children(row) {
    return this.#neighbours(this.#firstOfParent[row], CHILD, NEXT_OF_PARENT);
  }

  /**
   * Adds the children of some rows, over any number of steps.
   * @param {Set<number>} rows
   * @param {(reference: Reference) => boolean} follows
   */
  spread(rows, follows) {
    const pending = [...rows];
    for (const parent of drain(pending)) {
      for (const { row, reference } of this.children(parent)) {
        if (rows.has(row) || !follows(reference)) continue;
        rows.add(row);
        pending.push(row);
      }
    }
  }

  /**
   * Returns for each reference the rows that it can lead to.
   * @param {Database} database
   */
  async #readParents(database) {
    /** @type {Map<string, { reference: Reference, rows: RowsByKey }>} */
    const targets = new Map();
    const byReference = this.references.map((reference) => {
      return entry(targets, String(reference.parents.map(keyText)), () => ({ reference, rows: new Map() })).rows;
    });
    let count = 0;
    for (const table of this.tables) {
      const uses = [...targets.values()]
        .flatMap((target) => target.reference.parents.filter((key) => key.table === table).map((key) => ({ ...target, key })));
      if (uses.length === 0) continue;
      ensureSupported((count += uses.length * (table.stream.rows ?? 0)) <= KEYS_MAX, TOO_LARGE);
      await database.scan(table, (row) => {
        for (const { reference, rows, key } of uses) {
          const texts = key.columns.map((column) => row.text(column));
          if (!texts.every((text) => text !== null)) continue;
          const part = periodPart(reference);
          if (part < 0) {
            addRow(rows, encodeKey(reference, texts), this.number(row));
            continue;
          }
          const create = () => new Timeline(canOrder(database.schema, table.columns[key.columns[part]].domain.sql));
          const timeline = /** @type {Timeline} */ (entry(rows, encodeKey(reference, texts), create));
          timeline.versions.push({ text: texts[part], row: this.number(row) });
        }
      });
    }
    return byReference;
  }

  /**
   * @param {Row} row
   * @param {number} index
   * @param {RowsByKey} rows
   */
  #link(row, index, rows) {
    const reference = this.references[index];
    const { table, columns } = reference.child;
    for (const texts of namedKeys(reference, row)) {
      const found = rows.get(encodeKey(reference, texts.map((text, part) => table.columns[columns[part]].domain.withoutPadding(text)))) ?? NONE;
      if (found instanceof Timeline) {
        const { rows: parents, isCovered } = found.overlapping(texts[periodPart(reference)]);
        for (const parent of isCovered ? parents : [...parents, NONE]) this.#addEdge(this.number(row), parent, index);
        continue;
      }
      if (Array.isArray(found)) {
        const isAllowed = !reference.isConstraint && (found.length <= PARENTS_MAX || table.isUnique(columns));
        ensureFits(isAllowed, `${table.label(columns[0])} refers to a key that several rows have`);
      }
      for (const parent of Array.isArray(found) ? found : [found]) this.#addEdge(this.number(row), parent, index);
    }
  }

  /**
   * @param {number} child
   * @param {number} parent
   * @param {number} reference
   */
  #addEdge(child, parent, reference) {
    const [edge, old] = [this.#end, this.#edges];
    if (edge === old.length) {
      ensureSupported(edge < EDGES_MAX * EDGE_SIZE, TOO_LARGE);
      this.#edges = new Int32Array(Math.min(2 * edge, EDGES_MAX * EDGE_SIZE));
      this.#edges.set(old);
    }
    this.#edges.set([child, parent, reference, this.#firstOfChild[child], parent === NONE ? NONE : this.#firstOfParent[parent]], edge);
    this.#firstOfChild[child] = edge;
    if (parent !== NONE) this.#firstOfParent[parent] = edge;
    this.#end += EDGE_SIZE;
  }

  /**
   * @param {number} first
   * @param {number} end
   * @param {number} next
   */
  #neighbours(first, end, next) {
    /** @type {Neighbour[]} */
    const found = [];
    for (let edge = first; edge >= 0; edge = this.#edges[edge + next]) {
      found.push({ row: this.#edges[edge + end], reference: this.references[this.#edges[edge + REFERENCE]] });
    }
    return found;
  }
}

/**
 * Returns a text that is equal for a child and its parents. It leaves out a period.
 * @param {Reference} reference
 * @param {string[]} texts
 */
function encodeKey(reference, texts) {
  const [{ table, columns }] = reference.parents;
  const period = periodPart(reference);
  const parts = texts.map((text, part) => (part === period ? '' : table.columns[columns[part]].domain.canonical(text)));
  return parts.length === 1 ? parts[0] : JSON.stringify(parts);
}

/**
 * @param {RowsByKey} rows
 * @param {string} key
 * @param {number} row
 */
function addRow(rows, key, row) {
  const known = rows.get(key);
  if (Array.isArray(known)) known.push(row);
  else rows.set(key, typeof known === 'number' ? [known, row] : row);
}
