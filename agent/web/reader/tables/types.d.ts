// What the section of the tables can show.

import type { Filter, PageStart, Question, RowId } from '../../query/types.js';

/** `names` has the names of exact values, such as that of a customer for an id. */
export type NamedFilter = Filter & { names?: Map<string | null, string | undefined> };

export interface NamedQuestion extends Question {
  filters?: NamedFilter[];
}

export interface RowsPlace {
  kind: 'rows';
  question: NamedQuestion;
  /** The start of each page after the first, up to the shown one. */
  starts?: PageStart[];
}

export interface RowPlace {
  kind: 'row';
  /** Finds the row, unless `id` is given. */
  question: Question;
  id?: RowId;
}

export interface SearchPlace {
  kind: 'search';
  text: string;
  withHidden?: boolean;
}

export type Place = RowsPlace | RowPlace | SearchPlace;
