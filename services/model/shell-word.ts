/** A path or URL as one word of a shell, for commands that people paste. */
export const shellWord = (text: string): string =>
  /^[\w./:@%+=,][\w./:@%+=,-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
