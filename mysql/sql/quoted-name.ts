/** Quotes the name of a schema, a table, a column or another object. */
export const quotedName = (name: string): string => `\`${name.replaceAll('`', '``')}\``;

/** Writes a table's name as commands take it, with backticks only where a part would be ambiguous. */
export const dottedName = (schema: string, table: string): string =>
  [schema, table].map((part) => (/[.`]/.test(part) ? quotedName(part) : part)).join('.');
