/** Quotes the name of a schema, a table, a column or another object. */
export const quotedName = (name: string): string => `\`${name.replaceAll('`', '``')}\``;
