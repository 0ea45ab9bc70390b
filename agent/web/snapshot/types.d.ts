// The types of agent/web/snapshot and agent/web/save. All values that are not functions survive `postMessage`.

import type { Cells } from './cells.js';
import type { StreamReader } from './stream.js';

export type Bytes = Uint8Array<ArrayBuffer>;

/** The `code` of a `ReadError`. Its `message` is a detail in English, and its `subject` names the block or the part. */
export type ErrorCode =
  | 'not-a-snapshot' // The file or folder is something else.
  | 'truncated' // The file ends too early.
  | 'changed' // A block differs from its CID.
  | 'missing' // The place lacks a block.
  | 'malformed' // The blocks are intact, but break a rule of the format.
  | 'unknown-version'
  | 'unsupported' // The engine or the encoding is unknown, or a limit of this reader is exceeded.
  | 'unreadable' // The browser cannot read the file any more.
  | 'zip-truncated'
  | 'zip-changed'
  | 'zip-unsupported' // The user must unpack the ZIP file.
  | 'too-many-files'
  | 'needs-capsule' // The snapshot is erasable.
  | 'needs-passphrase' // The snapshot or the key file has a passphrase.
  | 'wrong-passphrase'
  | 'wrong-key'
  | 'not-a-key'
  | 'public-key' // The key file has only a recipient.
  | 'mistyped-key' // The checksum of the key is wrong.
  | 'plugin-key' // The key needs a program, such as that of a hardware key.
  | 'unsupported-key';

/** Blocks by the text of their CID. */
export interface Place {
  kind: 'car' | 'folder' | 'copy' | 'gateway';
  /** Newest first. Only a copy has dates. The root of a folder is computed from its files. */
  snapshots: { root: string; since?: string }[];
  /** Returns a block that matches its CID. */
  block(cid: string): Promise<Bytes>;
  /** True for a CAR file that ends within a block. Its other blocks can be read. */
  truncated?: boolean;
  /** Takes a hint for finding blocks. */
  useOrder?(order: SegmentOrder): void;
}

/** The order in which an export writes its segments. */
export interface SegmentOrder {
  /** Knows all lists, and the segments of the lists that were read. */
  rank(cid: string): number | undefined;
  /** Returns the ranks near which a block can be. Afterwards, large blocks without a rank come before these. */
  expectedRanks(cid: string): Promise<number[]>;
}

/** A file of a folder. `path` has `/` between names, and can begin with any folders. */
export interface FolderFile {
  path: string;
  file: Ranges;
}

/** The part of a `Blob` that the reader uses. */
export interface Ranges {
  size: number;
  slice(start: number, end: number): { arrayBuffer(): Promise<ArrayBuffer> };
}

export interface ZipMember extends FolderFile {
  crc: number;
}

/** An entry of the central directory of a ZIP file. `offset` is that of its local header. */
export interface ZipEntry {
  name: Uint8Array;
  flags: number;
  method: number;
  crc: number;
  size: number;
  packedSize: number;
  offset: number;
}

export interface Stanza {
  args: string[];
  body: Uint8Array;
}

export interface Identity {
  unwrapFileKey(stanzas: Stanza[]): Promise<Uint8Array | null> | Uint8Array | null;
}

/** The secrets of a user: from `readKeyFile`, `passphraseKeys` or `joinKeys`. */
export interface Keys {
  identities: Identity[];
  /** A capsule, encrypted or not, if the key file was one. */
  capsule?: Bytes;
  hasPassphrase?: boolean;
}

export interface Column {
  name: string;
  type: string;
  required?: true;
  default?: string;
  generated?: string;
  identity?: 'always' | 'by default';
  collation?: string;
  labels?: string[];
}

export interface TableKeys {
  primary?: string[];
  unique?: string[][];
  foreign?: { columns: string[]; table: string; references: string[] }[];
}

export interface Source {
  engine: string;
  name: string;
  version?: string;
  selection?: { only?: string[]; without?: string[] };
  tenant?: { key?: { column: string; value: string }; schema?: string };
  masked?: boolean;
  warnings?: { kind: string | { more: number }; text: string }[];
  omissions?: Omission[];
  grants?: string[];
  dialect?: Record<string, unknown>;
  legend?: unknown;
}

export interface Omission {
  kind: 'undecided' | 'files' | 'tables' | 'columns' | 'columns-of-others' | 'secrets' | `secret-${string}` | 'rows' | 'ownerless-rows' | 'links' | 'code';
  name: string;
  items: string[];
  count: number;
}

/** A `list` or `index` line of the manifest. */
export interface ListRef {
  cid: string;
  length: number;
  extents: number;
  bytes: number;
}

export interface Stream {
  /** The position in `Manifest.streams`. */
  number: number;
  file: string;
  source: number;
  kind: 'tree' | 'before' | 'table' | 'after';
  name: string;
  head: number;
  tail: number;
  bytes: number;
  rows?: number;
  columns?: Column[];
  keys?: TableKeys;
  content: string;
  lists: ListRef[];
  index: ListRef[];
}

export interface Manifest {
  version: 1 | 2 | 3;
  created: string;
  mode: 'portable' | 'erasable';
  node: string;
  program: string;
  session: string;
  key?: string;
  tags?: string[];
  sources: Source[];
  streams: Stream[];
}

/**
 * A value as the snapshot has it. `valueText` in values.js gives its text.
 * - PostgreSQL: NULL, a number, `json` for booleans and JSON, or text for all other types. Text that is not in the encoding stays bytes.
 * - MySQL: NULL, a number, `json`, text, or bytes for binary and spatial values and for text that does not survive UTF-8.
 * - SQLite: NULL, text, the literal of a number, or bytes for a blob and for malformed text.
 * - Plain files: null, text, the literal of a number, or `json` for true, false, arrays and objects. An absent member is null.
 */
export type Value = null | string | Bytes | { number: string } | { json: string };

/** One value for each of `Table.columns`. */
export type Row = Value[];

export interface Options {
  /** A check of all blocks waits for this before each block. */
  giveWay?: () => Promise<unknown>;
  /** Makes the call throw the reason of the signal. Long calls return to the event loop often, so a worker can get the message to stop. */
  signal?: AbortSignal;
  onProgress?: (done: number, total: number) => void;
}

/** A part that could not be read. `part` is the name of a table, a path or a CID. */
export interface Damage {
  code: ErrorCode;
  part: string;
  message: string;
}

/** The start of a page. The first page has none. */
export interface Cursor {
  offset: number;
  row: number;
  skipTo?: number;
}

export interface Page {
  rows: Row[];
  /** The start of the next page, or null at the end. */
  next: Cursor | null;
  /** The damaged parts that were skipped for this page. */
  damage: Damage[];
}

export interface Table {
  /** `stream.rows` counts the rows before any changes. */
  stream: Stream;
  source: Source;
  name: string;
  /** The columns that have a value in a row. */
  columns: Column[];
  /** Returns up to `limit` (100) rows, or fewer if they are large. */
  page(options?: Options & { cursor?: Cursor; limit?: number }): Promise<Page>;
  /** Yields all rows in batches. Throws at damage, unless `onDamage` is given. */
  rows(options?: Options & { onDamage?: (damage: Damage) => void }): AsyncGenerator<Row[]>;
  /** Returns a parser for the lines of `scan`. */
  cells(options?: TableScan): Promise<Cells>;
  /** Passes each line and the position of its LF to `visit`, and yields after each extent. Returns the line for which `visit` returns false. */
  scan(options: TableScan, visit: (bytes: Bytes, start: number, end: number, at: Cursor) => boolean): AsyncGenerator<void, Cursor | null>;
}

export interface TableScan extends SaveOptions {
  cursor?: Cursor;
  readAhead?: boolean;
}

export interface Entry {
  kind: 'directory' | 'file' | 'hardlink' | 'symlink' | 'fifo';
  /** Without `./` and a final `/`. A byte that is not UTF-8 appears as `%XX`. */
  path: string;
  /** The exact bytes of `path`. */
  pathBytes: Bytes;
  mode: number;
  /** 0 for all but files. */
  size: number;
  /** Seconds since 1970. */
  mtime: number;
  /** The range of the entry in the archive. */
  offset: number;
  length: number;
  hash?: string;
}

export interface Tree {
  stream: Stream;
  source: Source;
  name: string;
  /** Set by the caller: the entries that are not listed. `count` leaves out folders. */
  hidden?: { count: number; has(entry: Entry): boolean };
  /** Set by the caller: the paths of erased persons, with the name of the tree first. They are never shown or saved. */
  erased?: Set<string>;
  /** Yields all paths in that form. */
  paths(options?: Options): AsyncGenerator<string>;
  /** Yields all entries but the top folder, in batches. */
  entries(options?: Options & { withHidden?: boolean; onDamage?: (damage: Damage) => void }): AsyncGenerator<Entry[]>;
  /** Returns up to `limit` (100) entries. With `search`, those whose path matches it; with `folder` ('' is the top), those directly in it. */
  page(options?: Options & { cursor?: Cursor; limit?: number; search?: string; folder?: string }): Promise<{ entries: Entry[]; next: Cursor | null; damage: Damage[] }>;
  /** Opens a file, or the file behind a hard link. With `onDamage`, zeros replace its damaged parts. Share an empty `cache` to open many files in order. */
  open(entry: Entry, options?: SaveOptions & { cache?: { archive?: StreamReader } }): Promise<{ size: number; chunks: AsyncGenerator<Bytes> }>;
  /** Returns the target of a link. */
  target(entry: Entry): Promise<string>;
}

/** The effect of erasures: by the number of a stream and the position of a row, its new line, or null to leave it out. */
export type Changes = Map<number, Map<number, Uint8Array | null>>;

export interface Verification {
  blocks: number;
  bytes: number;
  /** The first 100 of `damaged` parts. */
  damage: Damage[];
  damaged: number;
}

export interface Snapshot {
  root: string;
  manifest: Manifest;
  tables: Table[];
  trees: Tree[];
  /** True if each block costs a request to a gateway. */
  isRemote: boolean;
  /** Set by the caller. They apply to all rows that are shown or saved. */
  changes: Changes;
  /** Set by the caller: the numbers of the sources that `saveEverything` leaves out. */
  withheld: Set<number>;
  /** Yields the bytes of a stream, without changes. */
  read(stream: Stream, options?: Options & { start?: number; end?: number }): AsyncGenerator<Bytes>;
  /** Decrypts an age file with the keys of the capsule, or with others. */
  decrypt(file: Uint8Array, others: Keys['identities']): Promise<Bytes>;
  /** Reads and checks everything. Progress counts bytes. */
  verify(options?: Options): Promise<Verification>;
}

/** A download. Nothing is read before the first chunk is asked for. A chunk can share its buffer: copy it, never transfer it. */
export interface Download {
  name: string;
  type: string;
  chunks: AsyncGenerator<Bytes>;
}

/** With `onDamage`, a download leaves damaged rows and small files out, and fills the gaps of large files with zeros. Otherwise it throws. */
export interface SaveOptions extends Options {
  onDamage?: (damage: Damage) => void;
}

export interface ZipOptions extends SaveOptions {
  /** Adds each source of tables as the exact file that `recover.sh` writes, such as a script for `psql`. */
  exact?: boolean;
  /** Adds a note that says whether the tables may still have erased persons. */
  erasures?: 'none' | 'doubtful' | 'applied';
  /** Sentences on what the export lacks, for the notes. */
  remarks?: string[];
  /** Gets each sentence on the file that the page should show too. */
  onNote?: (note: string) => void;
  /** Gets a sentence for each limit that the file may meet, before a row is read. */
  onForecast?: (note: string) => void;
  /** The language of the notes, and of the separators in CSV. */
  language?: 'en' | 'fr';
}
