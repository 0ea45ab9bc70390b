// The messages between the page and its worker.

import type { Applied, Warning } from '../erasures/types.js';
import type { ListStatus, Report, Signer } from '../log/types.js';
import type { Cursor, Damage, Entry, Manifest, Place, Snapshot } from '../snapshot/types.js';

/** A file of the user, as the worker gets it. Only a file from a folder has `/` in its path. */
export interface Lent {
  id: number;
  path: string;
  size: number;
  file: Blob;
}

export type FileKind = 'zip' | 'car' | 'bundle' | 'logKey' | 'erasures' | 'key' | 'capsule' | 'other';

/** One choice of the user. */
export type Location = { files: Lent[] } | { gateway: string; cid: string };

export interface Inputs {
  sources?: Location[];
  /** The deliveries that the user has chosen to see, and to compare with. */
  root?: string;
  otherRoot?: string;
  keyFiles?: Lent[];
  passphrase?: string;
  capsules?: Lent[];
  /** Lists beside those in the sources. */
  erasures?: Lent[];
  ignoreErasures?: boolean;
  /** A log and its key in place of those in the sources. */
  bundle?: Lent;
  logKey?: string;
}

export type ListChoice = Pick<Inputs, 'erasures' | 'ignoreErasures'>;

/** `unchecked`: a log cannot be read. */
export type ListCheck = ListStatus | 'unchecked';

/** The problem of one file among several. */
export interface Fault {
  name: string;
  code: string;
  message: string;
}

export interface Delivery {
  root: string;
  /** The name of its file or folder. */
  name: string;
  since?: string;
}

/** A delivery in the worker. `choice` is larger if the user has chosen it later. */
export interface Held extends Delivery {
  place: Place;
  choice: number;
}

export interface Tried extends Held {
  snapshot?: Snapshot;
  problem?: import('./calls.js').Problem;
}

export interface Located {
  deliveries: (Delivery & Pick<Place, 'kind' | 'truncated'>)[];
  faults: Fault[];
  /** The paths of the lists of erasures, and of the logs. */
  lists: string[];
  bundles: string[];
  hasLogKey: boolean;
  /** True if several files have the same delivery, and no other. */
  isRepeated: boolean;
}

export interface Unlocked extends Summary {
  otherRoot?: string;
  /** Newest first. */
  deliveries: Delivery[];
  unopened: Fault[];
}

export interface Other {
  summary: Summary;
  erased: Erased;
  isOlder: boolean;
}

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
  uncertain?: Applied['uncertain'];
  /** Number of files that are left out, because no later delivery confirms them. */
  hiddenFiles?: number;
  /** Reason why no table is shown or saved. */
  refusal?: { code: string; message: string };
}

export interface Proof {
  origin: string;
  signer: Signer;
  report: Report;
  /** The log key, if it came with the delivery and not from the user. */
  enclosedKey?: string;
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
  | { what: 'everything'; exact?: boolean }
  | { what: 'workbook' }
  | { what: 'changes' }
  | { what: 'bytes'; name: string; bytes: Uint8Array }
  | { what: 'rows'; question: import('../query/types.js').Question; format: 'xlsx' | 'csv' | 'json' }
  | { what: 'file'; index: number; entry: Entry }
);
