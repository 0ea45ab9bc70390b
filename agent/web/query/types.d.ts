// The types of agent/web/query. All but `Catalog`, `LogicalTable` and `Part` survive `postMessage`.

import type { Label } from '../snapshot/legend-types.js';
import type { Changes, Damage, Options, Snapshot, Table } from '../snapshot/types.js';

/**
 * The content of a column, in all engines. `datetime` is ISO text with `T` or a space, and can have a zone.
 * A single value can be of another kind, in SQLite and in plain files above all.
 */
export type Kind = 'text' | 'integer' | 'decimal' | 'boolean' | 'date' | 'datetime' | 'time' | 'json' | 'binary';

/** The way in which a source writes numbers (`1 234,5`, `1,234.5`) or dates (`31/12/2026`, `12/31/2026`, or as a number). */
export type Notation = 'comma' | 'grouped' | 'dayFirst' | 'monthFirst' | 'seconds' | 'milliseconds' | 'julian';

export interface ColumnInfo {
  name: string;
  /** From the map or from a comment, in the language of the catalog, or else the name. */
  label: string;
  /** In all languages. */
  labels?: Label;
  description?: string;
  /** The labels of values, such as "pending" for `n`. */
  values?: Map<string, Label>;
  /** As the engine declares it. */
  type: string;
  kind: Kind;
  /** Rows have their values as stored, and `plainText` converts them. */
  notation?: Notation;
  /** The collation of a key, at both ends of its references. */
  ignoresCase?: boolean;
  ignoresPadding?: boolean;
  /** The declared number of decimals. */
  scale?: number;
  /** True if the column can have binary fractions, whose digits after the 15th mean nothing. */
  isFloat: boolean;
  /** True for the row number that SQLite adds. */
  isHidden: boolean;
  /** True for numbers that are amounts, and not keys, references or years. */
  hasSum: boolean;
  /** The position in `TableInfo.references` of the reference whose name stands beside this column. */
  reference?: number;
}

/** A foreign key. Tables and columns are positions. */
export interface Reference {
  child: number;
  columns: number[];
  parent: number;
  parentColumns: number[];
}

/** A table as a user sees it: with the rows of all its partitions. */
export interface TableInfo {
  /** The position in `Catalog.tables`. */
  index: number;
  /** Without quotes and `public.`. With `source`, it finds the table in another delivery. */
  name: string;
  label: string;
  labels?: Label;
  description?: string;
  source: string;
  engine: string;
  /** True for the tables that an engine or a framework keeps for itself. */
  isHidden: boolean;
  /** After erasures. */
  rows: number;
  bytes: number;
  columns: ColumnInfo[];
  /** The generated columns, whose values no snapshot has. */
  lacking: { name: string; label: string; labels?: Label; formula: string }[];
  /** True if a schema was unreadable, so that `lacking` may be too short. */
  mayLackMore: boolean;
  /** The primary key, or else a unique key of required columns, or nothing. */
  key: number[];
  /** The columns that name a row. */
  naming: number[];
  /** The columns that stand in if those are empty, the best first. */
  spareNaming: number[];
  references: Reference[];
  referrers: Reference[];
}

export interface Part {
  table: Table;
  /** For each column of the logical table, its position in `table.columns`. */
  positions: number[];
}

export interface LogicalTable extends TableInfo {
  parts: Part[];
}

export interface Catalog {
  snapshot: Snapshot;
  /** The erasures for which the catalog was made. */
  changes: Changes;
    tables: LogicalTable[];
}

/**
 * `text` and `upTo` are as typed, and letter case and accents do not matter. A month or a year stands for all its days.
 * On a column with a reference, `is`, `isNot` and `contains` also take the name of the parent. `isNot` keeps empty values.
 * `values` are exact, and come from a `Facet` or a `Link`. There, null is an empty value: NULL or empty text.
 */
export type Filter = { column: number } & (
  | { op: 'is' | 'isNot' | 'contains' | 'above' | 'atLeast' | 'below' | 'atMost'; text: string }
  | { op: 'between'; text: string; upTo: string }
  | { op: 'empty' | 'notEmpty' }
  | { op: 'oneOf' | 'noneOf'; values: (string | null)[] }
);

export interface Question {
  table: number;
  /** All must hold. */
  filters?: Filter[];
  /** Words, a number or a date, in any column. */
  search?: string;
  /** Empty values come last in both directions, and equal ones in the order of the table. */
  sort?: { column: number; descending?: boolean };
  /** Such as `fr` or `en-US`, for typed numbers and dates, and for names with translations. Without it, `en`, with the day first. */
  locale?: string;
}

/** The meaning of a typed text. A number is like `-1234.56`; a date like `2026`, `2026-03`, `2026-03-31` or `2026-03-31T14:30`. */
export type Reading =
  | { as: 'text' | 'number' | 'time'; value: string }
  | { as: 'date'; value: string; unit: 'year' | 'month' | 'day' | 'minute' | 'second' }
  | { as: 'boolean'; value: 'true' | 'false' };

/** The `code` of a `QueryError`. */
export type QueryErrorCode = 'not-a-number' | 'not-a-date' | 'not-a-time' | 'not-yes-or-no' | 'too-many-names' | 'no-such-row';

/** The place of a row in its partition. */
export interface RowId {
  part: number;
  offset: number;
  row: number;
}

/**
 * NULL, the length of binary data, or the start of a text. Numbers have a point, and truth values are `true` or `false`.
 * JSON of translations is shown in one language, and `label` is that of the value.
 */
export type Cell = null | { bytes: number } | { text: string; cut: boolean; label?: string };

/** Leads to the parent of a row. */
export interface Link {
  question: Question;
  name?: string;
  /** True if the snapshot lacks the parent. */
  isMissing?: boolean;
}

export interface Line {
  id: RowId;
  /** From the columns that name a row, or empty. */
  name: string;
  cells: Cell[];
  /** One for each of `TableInfo.references`; null if the row has no parent. */
  links: (Link | null)[];
}

/** The start of a page: the last row before it, and the number of rows before it. */
export interface PageStart {
  after: RowId;
  skipped: number;
}

export interface PageRequest {
  question: Question;
  start?: PageStart;
  /** Without it 50, or fewer for wide tables. */
  limit?: number;
  /** Reads on to the end of the table, for `count` and `sums`. The other pages of the question get them from memory. */
  withTotals?: boolean;
}

export interface Sum {
  column: number;
  /** Exact, like `-1234.50`. */
  value: string;
  /** The number of values that are no numbers, and are left out. */
  skipped: number;
}

export interface Answer {
  lines: Line[];
  /** The number of rows before this page. */
  skipped: number;
  next: PageStart | null;
  /** Absent until all rows are counted. */
  count?: number;
  sums?: Sum[];
  /** For each filter, the meaning of its texts. */
  readings: Reading[][];
  /** If it has any, rows are missing from the lines, the count and the sums. */
  damage: Damage[];
}

/** The frequent values of a column, among the rows that pass the filters of all other columns. */
export interface Facet {
  column: number;
  /** The most frequent first. `value` is for `oneOf`; `name` is that of a parent, or a translation. Counts are exact. */
  values: { value: string | null; name?: string; count: number }[];
  /** True if the column has other values too. With too many different ones to count, `values` is empty. */
  hasMore: boolean;
}

/** The rows that refer to a row. */
export interface Related {
  reference: Reference;
  question: Question;
  count: number;
  damage: Damage[];
}

/** The matches of a search in one table. */
export interface Hit {
  question: Question;
  count: number;
  /** The first few. Their links have no names. */
  lines: Line[];
  /** For each line, the columns that match. */
  matched: number[][];
}

export interface Found {
  /** Tables with a match in the name of a row come first. */
  hits: Hit[];
  damage: Damage[];
}

/** A slow call passes what it has so far to `onPartial`. The counts of a partial `Found` still grow. */
export interface Asking<Result> extends Options {
  onPartial?: (result: Result) => void;
}
