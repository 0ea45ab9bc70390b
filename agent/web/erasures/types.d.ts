// Types of `parseErasures`, `mayApply` and `applyErasures`, which index.js exports.

/** `code` of an `ErasureError`. `parseErasures` throws the first three; `unsupported` means a list that is too large. */
export type ErrorCode = 'bad-list' | 'later-version' | 'unsupported' | 'undecryptable';

/** Line of a list of erasures. */
export interface Entry {
  timeMs: number;
  /** Hash of the engine and the name of the database, in hexadecimal. */
  source: string;
  address: string;
  encrypted: Uint8Array;
}

export interface Column {
  name: string;
  type: string;
  required?: boolean;
  default?: string;
  generated?: string;
  identity?: string;
  collation?: string;
  labels?: string[];
}

export interface Keys {
  primary?: string[];
  unique?: string[][];
  foreign?: { columns: string[]; table: string; references: string[] }[];
}

/** JSON of a `stream` line of the manifest. */
export interface StreamMeta {
  source: number;
  kind: string;
  name: string;
  head: number;
  tail: number;
  rows?: number;
  columns?: Column[];
  keys?: Keys;
}

/** The parts of an open snapshot that the search needs. Nothing in it has erasures applied. */
export interface Input {
  /** Root CID in binary form. */
  root: Uint8Array;
  /** Format version of the manifest. */
  version: number;
  /** JSON of the `snapshot` line. */
  snapshot: { session: string; created: string };
  /** JSON of the `source` lines. */
  sources: import('../snapshot/types.js').Source[];
  streams: StreamMeta[];
  /** Yields all bytes of a stream, with its head and tail, in pieces of any size. Throws a `ReadError` if a part is damaged. */
  read(stream: number): AsyncIterable<Uint8Array>;
  /** Yields the path of each entry of a file tree, with the name of its source first. */
  paths(stream: number): AsyncIterable<string>;
  /** Decrypts an age file with the identities of the user. Throws a `ReadError` if none fits. */
  decrypt(file: Uint8Array): Promise<Uint8Array>;
  /** Receives the number of bytes of each piece that the search has read. It can throw to stop the search. */
  onProgress?(bytes: number): void;
}

/** Changed rows of a table by their position, from 0: the new line with its LF, or null if the row is left out. */
export type RowChanges = Map<number, Uint8Array | null>;

/**
 * Rows may be an erased person's or not. They are shown, unless the warning has `leftOut`. `souverain import` gives all but the last two too.
 *
 * - `doubt-similar`: `rows` rows of `table` have the key or an identifier of an erased person, but too little else agrees.
 * - `doubt-tenant`: they may be the person's, but the snapshot does not show their tenant.
 * - `doubt-orphans`: they refer to rows that the snapshot leaves out.
 * - `doubt-table`: rows have an identifier of the person, in a table that the erasure does not describe.
 * - `doubt-database`: the person was erased from a database with the same tables, but perhaps not from this one.
 * - `kept-key`, `kept-value`: `column` keeps its value, because it is a key, or has no replacement.
 * - `kept-undated`: `rows` rows of `table` are kept, because their date is unclear.
 * - `other-undecryptable`, `other-unsearched`: erasures that seem to be from other databases could not be checked.
 * - `future`: an erasure is dated in the future.
 * - `unclassified`: `table` seems to refer to erased rows, but the map does not classify it.
 * - `check-ignored`: only in `notes`. `column` was overwritten, but has a CHECK constraint, so `souverain import` may write another value.
 */
export type WarningCode =
  | 'doubt-similar' | 'doubt-tenant' | 'doubt-orphans' | 'doubt-database' | 'doubt-table'
  | 'kept-key' | 'kept-value' | 'kept-undated'
  | 'other-undecryptable' | 'other-unsearched' | 'future' | 'unclassified' | 'check-ignored';

export interface Warning {
  code: WarningCode;
  /** Index of the source. */
  source: number;
  table?: string;
  /** `TABLE.COLUMN`. */
  column?: string;
  rows?: number;
  /** Keys of the first rows, if they are left out. */
  leftOut?: string;
  /** The warning in the English words of `souverain import`. */
  text: string;
}

/**
 * The erasures were not applied to a source. The page must not show or save its tables, unless the user chooses to ignore erasures.
 *
 * - `undecryptable`: no identity decrypts an erasure from this database.
 * - `later-version`: an erasure is malformed, or needs a later reader.
 * - `unsupported`: only `souverain import --erasures` can apply the erasure exactly. `text` names the reason.
 * - `unreadable`: a table that the search needs is damaged. `cause` is the error of `read`.
 */
export interface Refusal {
  code: 'undecryptable' | 'later-version' | 'unsupported' | 'unreadable';
  source: number;
  /** Numbers of the only streams that are affected. Without them, all tables of the source are. */
  tables?: number[];
  text: string;
  cause?: unknown;
}

export interface Applied {
  /** Number of entries that are later than the snapshot. If it is 0, nothing was read or decrypted. */
  later: number;
  /** Changes by the index of their stream. Erasures never change plain files. */
  changes: Map<number, RowChanges>;
  /** Paths that are left out, by the index of their stream. */
  files: Map<number, Set<string>>;
  /** Numbers of rows in `changes`. */
  deleted: number;
  overwritten: number;
  warnings: Warning[];
  /** Numbers of changed rows that can be those of an earlier holder of a key or an identifier. */
  uncertain: { table: string; rows: number }[];
  /** Differences from the program that put no data at risk: those with the code `check-ignored`. */
  notes: Warning[];
  refusals: Refusal[];
}
