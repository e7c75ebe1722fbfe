/** The characters to write as hex escapes: invisible ones, and the backtick, which delimits commands in messages. */
const UNSAFE = /[`\p{C}\p{Zl}\p{Zp}]/u;

const inHex = (text: string): string => Buffer.from(text).toString("hex").replace(/../g, "\\x$&");

/** A path or URL as one word of a shell, for commands that people paste. */
export function shellWord(text: string): string {
  if (/^[\w./:@%+=,][\w./:@%+=,-]*$/.test(text)) return text;
  if (!UNSAFE.test(text)) return `'${text.replaceAll("'", "'\\''")}'`;
  return `$'${[...text].map((each) => (UNSAFE.test(each) || "'\\".includes(each) ? inHex(each) : each)).join("")}'`;
}
