// The messages between the page and its worker.

import type { Language } from '../common/language.js';
import type { Warning } from '../erasures/types.js';
import type { ListStatus, Report, Signer } from '../log/types.js';
import type { Cursor, Damage, Entry, FolderFile, Manifest, Place } from '../snapshot/types.js';

export type Location = { file: File } | { folder: FolderFile[] } | { gateway: string; cid: string };

export interface Inputs {
  source?: Location;
  /** The chosen snapshot of a copy that has several. */
  root?: string;
  keyFile?: File;
  passphrase?: string;
  capsule?: File;
  erasures?: File;
  ignoreErasures?: boolean;
  bundle?: File;
  logKey?: string;
}

export type Located = Pick<Place, 'kind' | 'snapshots' | 'truncated'>;

/** A table or a file tree. `index` is its position among those of its kind. */
export interface Item {
  index: number;
  name: string;
  source: string;
  bytes: number;
  rows?: number;
}

export interface Summary extends Pick<Manifest, 'created' | 'program' | 'tags' | 'sources'> {
  root: string;
  /** Length of all streams. */
  bytes: number;
  tables: Item[];
  trees: Item[];
}

export interface Erased {
  /** Number of rows that are left out or overwritten. */
  changed: number;
  /** Numbers of rows that are left out, by the index of their table. */
  deleted: Map<number, number>;
  warnings: Warning[];
  /** Reason why no table is shown or saved. */
  refusal?: { code: string; message: string };
}

export interface Proof {
  origin: string;
  signer: Signer;
  report: Report;
  list: ListStatus;
}

export interface Query {
  cursor?: Cursor;
  search?: string;
}

export interface Page<Line> {
  lines: Line[];
  next: Cursor | null;
  damage: Damage[];
}

/** NULL, the length of binary data, or the start of a text. */
export type Cell = null | { bytes: number } | { text: string; cut: boolean };

export interface RowPage extends Page<Cell[]> {
  columns: { name: string; numeric: boolean }[];
}

/** With `partial`, damaged parts are left out. */
export type SaveRequest = { partial?: boolean } & (
  | { what: 'everything'; exact?: boolean; language: Language; erasures: import('../snapshot/types.js').ZipOptions['erasures'] }
  | { what: 'table'; index: number; format: 'csv' | 'json' }
  | { what: 'file'; index: number; entry: Entry }
);
