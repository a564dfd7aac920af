/**
 * Replaces control characters, so that a text can be printed safely. Nodes report names that any MySQL user can choose,
 * and such a name must not move the cursor, send commands to the terminal or start a line that looks like one of ours.
 */
export const oneLine = (text: string): string => text.replace(/\p{Cc}/gu, '\u{fffd}');
