// The types of workbooks.

import type { Row, SaveOptions } from '../snapshot/types.js';

export interface SheetColumn {
  label: string;
  /** As an engine declares it. Without it, all values are text, and the first rows decide. */
  type?: string;
  /** True if the engine does not enforce the type. */
  isLoose?: boolean;
}

/** A table, which gets as many sheets as it needs. */
export interface Sheet {
  title: string;
  /** The name in the database. */
  origin?: string;
  columns: SheetColumn[];
  /** Sentences for the contents and for the page. */
  notes?: string[];
  /** The share of this table in the progress. */
  weight?: number;
  /** Yields batches. A row can lack its last values. */
  rows(options: SaveOptions): AsyncIterable<Row[]>;
}

export interface Workbook {
  /** Without an extension. */
  name: string;
  created: string;
  /** Sentences at the top of the contents. */
  notes: string[];
  sheets: Sheet[];
}

/** Text, or the content of another cell with the position of its style. */
export type SheetCell = null | string | boolean | { number: string | number; style: number } | { text: string; style: number };

/** A sheet that is written. `rows` and `columns` are the size of its data. */
export interface Tab {
  name: string;
  table: Sheet;
  rows: number;
  columns: number;
}
