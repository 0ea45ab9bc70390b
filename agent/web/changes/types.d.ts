// The types of agent/web/changes. `Overview`, `ShownRow` and `FileChange` survive `postMessage`.

import type { Catalog, Cell, ColumnInfo, Kind, LogicalTable, Part } from '../query/types.js';
import type { Label } from '../snapshot/legend-types.js';
import type { Cursor, Row, Snapshot } from '../snapshot/types.js';

/** Something of the older and of the newer delivery. Either can lack it. */
export interface Pair<Item> {
  older?: Item;
  newer?: Item;
}

export type Both<Item> = Required<Pair<Item>>;
export type Age = keyof Pair<unknown>;
export type ChangeKind = 'changed' | 'added' | 'removed';
export type Counts = Record<ChangeKind, number>;

export interface Named {
  name: string;
  labels?: Label;
}

/** A reason why a table or a folder is not compared. */
export type Obstacle = 'damaged' | 'unsupported' | 'too-many-rows' | 'too-many-files' | 'older-lacks' | 'newer-lacks';

/** A reason why two deliveries can differ although no data has changed. */
export type Mismatch = 'other-tenant' | 'other-sender' | 'other-selection' | 'masked';

export interface Note {
  code: 'new-table' | 'gone-table' | 'new-columns' | 'gone-columns' | 'other-types' | 'other-formulas' | 'other-key'
    | 'no-key' | 'other-omissions' | 'erased-files';
  columns?: Named[];
}

/** The result for one table, or for one source of files. */
export interface Finding extends Named {
  kind: 'table' | 'files';
  /** Only if the deliveries have several sources of tables. */
  source?: string;
  counts: Counts;
  /** The number of changes that are counted, but not listed. */
  unnamed?: number;
  notes: Note[];
  obstacle?: Obstacle;
}

export interface Overview {
  mismatches: Mismatch[];
  /** All that differs, or is not compared. */
  findings: Finding[];
  sameTables: number;
  /** The columns whose placeholders are not compared. */
  withheld: { table: Named; columns: Named[] }[];
}

/** A column with its position in each version of a table. */
export interface ColumnPair extends Pair<number> {
  info: ColumnInfo;
  isCompared: boolean;
  isKey: boolean;
  isRetyped: boolean;
  /** Of both versions. */
  kinds: (Kind | undefined)[];
  /** The rows that have placeholders. */
  withheld?: 'all' | 'some';
}

/** One version of a table, without the partitions that are the same in both. Its rows are numbered from 0. */
export interface Version {
  age: Age;
  table: LogicalTable;
  parts: Part[];
  /** Places from which reading can begin, with the number of the row there. */
  marks: { start: number; part: Part; cursor?: Cursor }[];
}

export interface RowChanges {
  columns: ColumnPair[];
  versions: Pair<Version>;
  /** For each change, the number of its row in each version, or -1. */
  numbers: Both<Int32Array>;
}

export interface RowChange extends Pair<Row> {
  kind: ChangeKind;
  /** The columns in which a changed row differs. */
  differing: ColumnPair[];
}

/** With its size in each delivery. */
export interface FileChange extends Pair<number> {
  kind: ChangeKind;
  path: string;
}

export interface Result {
  finding: Finding;
  rows?: RowChanges;
  files?: FileChange[];
}

export interface Comparison {
  snapshots: Both<Snapshot>;
  catalogs: Both<Catalog>;
  overview: Overview;
  /** One for each of `Overview.findings`. */
  results: Result[];
}

/** `name` is that of the row to which the value refers. */
export interface ShownValue {
  cell: Cell;
  column: ColumnInfo;
  name?: string;
}

export interface ShownRow {
  kind: ChangeKind;
  name: string;
  key: string;
  cells: (Named & Pair<ShownValue>)[];
}
