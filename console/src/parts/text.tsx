import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type { ComponentChildren } from "preact";
import { type LinkArguments, linkTo } from "../data/route.js";
import { moment, msOf, visible } from "./format.js";
import { Name, ReadsAs } from "./names.js";
import { inConsoleTerms } from "./terms.js";

export type Tone = "plain" | "good" | "warn" | "bad" | "info";

export const Badge = ({ tone = "plain", children }: { tone?: Tone; children: ComponentChildren }) => (
  <span class={`badge ${tone}`}>{children}</span>
);

export function Time({ at }: { at: Timestamp | undefined }) {
  // A file's modification time can be any number.
  const exact: string | null = at ? new Date(msOf(at)).toJSON() : null;
  if (!exact) return null;
  return (
    <time dateTime={exact} title={exact}>
      {moment(msOf(at))}
    </time>
  );
}

export const PathLink = ({ path, text = path, args }: { path: string; text?: string; args?: LinkArguments }) => (
  <span>
    <a href={linkTo("files", { path, ...args })}>
      <Name path={text || "the whole volume"} />
    </a>
    <ReadsAs path={text} />
  </span>
);

/** A sentence of the service, in the terms of the console. What it has in backquotes is set as code. */
export const Sentence = ({ text }: { text: string }) => (
  <>
    {visible(text)
      .split(/(?<=^|[ (])`([^`]+)`(?=$|[ .,;:)])/)
      .map((part, at) => (at % 2 === 0 ? inConsoleTerms(part) : <code key={at}>{part}</code>))}
  </>
);
