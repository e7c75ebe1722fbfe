/** A command line up to the cursor, split as a shell does, but with nothing expanded. */
export interface TypedLine {
  /** The finished words after the name of the program. */
  readonly words: readonly string[];
  /** The word at the cursor; empty after a space. */
  readonly current: string;
  /** The quotation mark that is open at the cursor, or "". */
  readonly quote: string;
}

export function typedLine(line: string): TypedLine {
  const words: string[] = [];
  let current: string | undefined;
  let quote = "";
  for (let at = 0; at < line.length; at++) {
    const character = line.charAt(at);
    if (quote === "" && " \t\n".includes(character)) {
      if (current !== undefined) words.push(current);
      current = undefined;
      continue;
    }
    current ??= "";
    if (character === quote) quote = "";
    else if (quote === "" && `'"`.includes(character)) quote = character;
    else if (character === "\\" && quote !== "'") current += line.charAt(++at);
    else current += character;
  }
  return { words: words.slice(1), current: current ?? "", quote };
}

/** Quotes `text` so that bash takes it literally when it is inserted at the cursor. */
export function quotedForBash(text: string, { quote }: TypedLine): string {
  if (quote === "'") return text.replaceAll("'", "'\\''");
  if (quote === '"') return text.replace(/["$`\\]/g, "\\$&").replaceAll("!", '"\\!"');
  return text.replace(/[^\w./+,%\-\P{ASCII}]/gu, "\\$&");
}
