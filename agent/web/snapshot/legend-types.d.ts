// The names and notes that help a person to read the tables. All of them are untrusted text.

/** Texts by their language. The empty language stands for all. */
export type Label = Record<string, string>;

export interface Naming {
  label?: Label;
  /** A comment of the database that is no name. */
  description?: string;
}

export interface ColumnLegend extends Naming {
  /** Labels by the `valueText` of coded values. */
  values?: Map<string, Label>;
}

/** A column that the database computes. No snapshot has its values. */
export interface GeneratedColumn {
  name: string;
  formula: string;
}

/** A reference of the map. `table` is the name of a stream of the same source. */
export interface Link {
  columns: string[];
  table: string;
  references: string[];
}

export interface TableLegend extends Naming {
  columns: Map<string, ColumnLegend>;
  lacking: GeneratedColumn[];
  links: Link[];
}

export interface Legend {
  masked: boolean;
  /** True if a schema is damaged or too large, so that labels and generated columns can be missing. */
  incomplete: boolean;
  /** An entry for each table, by the number of its stream. */
  tables: Map<number, TableLegend>;
}
