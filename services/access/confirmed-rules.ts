import { PolicyError, type Rules, readPolicyRules } from "./policy-rules.js";

/** A string, a comment, or one other character. A string ends with its line, so an open quote spoils only that line. */
const TOKEN = /"(?:[^"\\\n]|\\.)*"|\/\/.*|\S/g;

/** The pieces of a text that end with a semicolon. `key` is a piece without its comments and blanks. */
function* statementsIn(text: string): Generator<{ key: string; source: string }> {
  let [key, start] = ["", 0];
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (!token.startsWith("//")) key += token;
    if (token !== ";") continue;
    yield { key, source: text.slice(start, index + 1) };
    [key, start] = ["", index + 1];
  }
}

/**
 * The rules that count while the policy file has a mistake. The change may have been meant to withdraw a right. So a
 * `permit` stays only if `text` still has it, each `forbid` stays, and a new `forbid` counts if it is valid by itself.
 */
export function confirmedRules(lastValid: Rules, text: string, volume: string): Rules {
  const unknown = new Map([...statementsIn(text)].map(({ key, source }) => [key, source]));
  const present = new Set(unknown.keys());
  const texts: Record<string, string> = Object.create(null);
  const all = lastValid.all.filter(({ name, isForbid }) => {
    const [{ key } = { key: "" }] = statementsIn(lastValid.texts[name]!);
    unknown.delete(key);
    return isForbid || present.has(key);
  });
  for (const { name } of all) texts[name] = lastValid.texts[name]!;
  for (const source of [...unknown.values()].filter((each) => each.includes("forbid")))
    try {
      for (const rule of readPolicyRules(source, volume).all.filter(({ isForbid }) => isForbid)) {
        all.push(rule);
        texts[`new ${all.length}`] = source;
      }
    } catch (error) {
      if (!(error instanceof PolicyError)) throw error;
    }
  return { all, texts };
}
