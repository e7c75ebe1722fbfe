/** Options that several commands have, and the parsers of their values. */
import type { Edit } from "@safefile/client";
import { type Command, InvalidArgumentError, Option } from "commander";

const PARALLEL = 16;
const PARALLEL_MAX = 64;
const MODE_MAX = 0o777;

/** Adds the options that every mutating command has: --request-id, --label and --lock-id. */
export function identified(command: Command): Command {
  return labelled(
    command.option("--request-id <id>", "the id of an earlier call: repeats it safely, and changes nothing twice"),
  );
}

/**
 * Adds --label and --lock-id, but not --request-id. This is for commands that make several calls, such as `deploy`: a
 * request id is the idempotency key of a single call.
 */
export function labelled(command: Command): Command {
  return command
    .option("--label <key=value>", "stored with the revision; may be repeated", pair)
    .addOption(underLock());
}

/** Adds --exclude and --exclude-from. */
export const excluding = (command: Command): Command => command.addOption(exclude()).addOption(excludeFrom());

const repeatable = (flags: string, what: string): Option =>
  new Option(flags, `${what}; may be repeated`).argParser(repeated);

export const include = (): Option =>
  repeatable("--include <pattern>", "take only what matches, in the syntax of .gitignore");

export const exclude = (): Option =>
  repeatable("--exclude <pattern>", "leave out what matches, in the syntax of .gitignore");

export const excludeFrom = (): Option =>
  repeatable("--exclude-from <file>", "the same for each line of a local file of git or rsync, or of stdin (-)");

export function underLock(): Option {
  return new Option("--lock-id <id>", "make the change under this lock, from `safefile lock`").env("SAFEFILE_LOCK_ID");
}

/** Adds the options of a command that changes one path: those of `identified`, plus the preconditions. */
export function changing(command: Command): Command {
  return identified(command)
    .option("--if-revision <number>", "only if the file is at this revision; 0: only if nothing is there", whole)
    .option("--etag <etag>", "only if the file has this etag");
}

export function parallel(): Option {
  return parallelOption("").default(PARALLEL);
}

/** The --parallel option without a default value. `more` is appended to its help text. */
export function parallelOption(more: string): Option {
  return new Option(
    "--parallel <files>",
    `with -r: how many files to transfer at once, up to ${PARALLEL_MAX}${more}`,
  ).argParser((text) => {
    const files = positive(text);
    if (files > PARALLEL_MAX) throw new InvalidArgumentError(`At most ${PARALLEL_MAX}.`);
    return files;
  });
}

export function whole(text: string): number {
  const number = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(number)) throw new InvalidArgumentError("Give a whole number.");
  return number;
}

export function integer(text: string): number {
  if (!/^-?\d{1,9}$/.test(text)) throw new InvalidArgumentError("Give a whole number.");
  return Number(text);
}

export function positive(text: string): number {
  const number = whole(text);
  if (number === 0) throw new InvalidArgumentError("Give a number from 1.");
  return number;
}

export function octal(text: string): number {
  const mode = Number.parseInt(text, 8);
  if (!/^[0-7]{1,4}$/.test(text) || mode > MODE_MAX) throw new InvalidArgumentError("Give octal digits, 0 to 777.");
  return mode;
}

export function repeated(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text];
}

export function pair(text: string, before: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> {
  const at = text.indexOf("=");
  if (at < 1) throw new InvalidArgumentError("Give it as key=value.");
  const key = text.slice(0, at);
  const value = text.slice(at + 1);
  if (Object.hasOwn(before, key) && before[key] !== value) throw new InvalidArgumentError("A key has only one value.");
  return { ...before, [key]: value };
}

export function edited(text: string, before: readonly Edit[] = []): readonly Edit[] {
  const [, offset, length, data] = /^(\d+):(\d+):(.*)$/s.exec(text) ?? [];
  if (data === undefined) throw new InvalidArgumentError("Give an edit as offset:length:text.");
  return [...before, { offset: whole(offset!), length: whole(length!), data: Buffer.from(data) }];
}
