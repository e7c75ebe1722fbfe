import { PolicyError, type Rules, readPolicyRules } from "./policy-rules.js";

/** A string, a comment, a word or another character. A string ends with its line, so an open quote spoils only that. */
const TOKEN = /"(?:[^"\\\n]|\\.)*"|\/\/.*|#.*|\w+|\S/g;
/** The same with block comments. Cedar has neither those nor `#`, but people switch rules off with both. */
const TOKEN_OR_BLOCK = new RegExp(String.raw`\/\*[^]*?(?:\*\/|$)|${TOKEN.source}`, "g");

const tokensIn = (text: string, pattern: RegExp): string[] =>
  (text.match(pattern) ?? []).filter((token) => !/^(\/[/*]|#)/.test(token));

/** The pieces of a text that end with a semicolon, without their comments and blanks. */
function* statementsIn(text: string): Generator<string> {
  const open: string[] = [];
  for (const token of tokensIn(text, TOKEN_OR_BLOCK))
    if (open.push(token) && token === ";") yield open.splice(0).join("");
}

/** Each `forbid` up to its semicolon or the next rule, so that a mistake before or after it does not hide it. */
function* forbidsIn(text: string): Generator<string> {
  let start: number | undefined;
  for (const { 0: token, index } of `${text}\n;`.matchAll(TOKEN)) {
    if (![";", "@", "permit", "forbid"].includes(token)) continue;
    if (start !== undefined) yield `${text.slice(start, index)}\n;`;
    start = token === "forbid" ? index : undefined;
  }
}

const keyOf = (source: string): string => tokensIn(source, TOKEN).join("");

/**
 * The rules that count while the policy file has a mistake. The change may have been meant to withdraw a right. So a
 * `permit` stays only if `text` still has it, each `forbid` stays, and a new `forbid` counts if it is valid by itself.
 */
export function confirmedRules(lastValid: Rules, text: string, volume: string): Rules {
  const present = new Set(statementsIn(text));
  const texts: Record<string, string> = Object.create(null);
  const all = lastValid.all.filter(({ name, isForbid }) => isForbid || present.has(keyOf(lastValid.texts[name]!)));
  for (const { name } of all) texts[name] = lastValid.texts[name]!;
  const known = new Set(Object.values(texts).flatMap((source) => Array.from(forbidsIn(source), keyOf)));
  for (const source of [...forbidsIn(text)].filter((each) => !known.has(keyOf(each))))
    try {
      for (const rule of readPolicyRules(source, volume).all) {
        all.push(rule);
        texts[`new ${all.length}`] = source;
      }
    } catch (error) {
      if (!(error instanceof PolicyError)) throw error;
    }
  return { all, texts };
}
