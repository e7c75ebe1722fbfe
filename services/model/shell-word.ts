/** Characters to write as hex escapes: messages quote commands in backticks, and the others are invisible. */
const UNSAFE = /[`\p{C}\p{Zl}\p{Zp}]/u;

const inHex = (text: string): string => Buffer.from(text).toString("hex").replace(/../g, "\\x$&");

/** A path or URL as one word of a shell, for commands that people paste. */
export function shellWord(text: string): string {
  if (/^[\w./:@%+=,][\w./:@%+=,-]*$/.test(text)) return text;
  if (!UNSAFE.test(text)) return `'${text.replaceAll("'", "'\\''")}'`;
  return `$'${[...text].map((each) => (UNSAFE.test(each) || "'\\".includes(each) ? inHex(each) : each)).join("")}'`;
}
