// Finds the settings that somebody has stored with SET PERSIST, which mysqld is told to ignore.

/**
 * A warning that names the settings in the text of mysqld-auto.cnf, or '' if it has none. mysqld never loads that file
 * (docs/SCHEDULES.md 9.15), which the author of a SET PERSIST should know. Its JSON has one map of settings in version
 * 1, and several in version 2.
 */
export function ignoredSettings(text: string): string {
  const names = persistedNames(text);
  return names.length === 0 ? '' : `settings made with SET PERSIST are ignored: ${names.join(', ')}`;
}

export function persistedNames(text: string): readonly string[] {
  try {
    const file: unknown = JSON.parse(text);
    return [...new Set(namesIn(file))].sort();
  } catch {
    return [];
  }
}

/** A setting is a property whose value is an object with a "Value". */
function namesIn(node: unknown): string[] {
  if (typeof node !== 'object' || node === null) return [];
  return Object.entries(node).flatMap(([name, value]) =>
    typeof value === 'object' && value !== null && 'Value' in value ? [name] : namesIn(value),
  );
}
