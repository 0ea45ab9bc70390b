import type { Bytes, Entry } from '../snapshot/types.js';

/** A file, with the number of its tree in the snapshot. */
export interface TreeFile {
  index: number;
  entry: Entry;
}

export interface Found {
  /** The first of `count` files. */
  files: TreeFile[];
  count: number;
  /** True if damage hides a part of the names. */
  incomplete: boolean;
}

/** The files that a value may name. */
export interface Match extends Found {
  text: string;
  /** True if the value names one file beyond doubt. Otherwise the user chooses. */
  certain: boolean;
}

/** One way to read a value as a path. */
export interface Reading {
  path: string;
  start: 'relative' | 'root' | 'host';
}

export interface Format {
  kind: 'pdf' | 'image' | 'text' | 'other';
  extension: string;
  /** The media type of an image. */
  type?: string;
}

export interface Content {
  format: Format;
  size: number;
  /** The whole file, or only its start if the viewer cannot show all of it. */
  bytes: Bytes;
}

/** A page of a PDF, or an image. Its size is in CSS pixels. */
export interface Sheet {
  width: number;
  height: number;
  /** Fills the canvas. */
  draw(canvas: HTMLCanvasElement, signal: AbortSignal): Promise<void>;
  /** Returns the text as invisible elements, to lay over a canvas of this width. */
  text?(width: number): Promise<HTMLElement>;
}

export interface Sheets {
  count: number;
  /** The first sheet has the number 1. */
  sheet(number: number): Promise<Sheet>;
}

export interface PdfOptions {
  /** Closes the document. */
  signal: AbortSignal;
  askPassword(wasWrong: boolean): Promise<string>;
  /** Reports that a part of the document was skipped or repaired. */
  onLoss(): void;
  onCrash(error: Error): void;
}
