import { hash } from "node:crypto";
import type { StatePosition } from "../query/state/states.js";

const VERSION = "1";
const GENERATION = /^[0-9A-Za-z/-]{1,120}$/;
const RUN = /^[0-9a-f]{0,40}$/;
const SEQUENCE = /^(0|[1-9][0-9]{0,15})$/;
/** The length of a resume token's checksum, in hex digits. It detects truncated or mistyped tokens, but not forgery. */
const CHECK_DIGITS = 8;

/** Joins the view of a ReadFiles call to the generation. Callers keep tokens across upgrades, so the form must stay. */
const BEFORE_VIEW = "/view/";

const checkOf = (body: string): string => hash("sha256", body).slice(0, CHECK_DIGITS);

/** The token with which a later watch resumes after `position`. Callers treat it as opaque. */
export function toResumeToken({ generation, run, sequence, view }: StatePosition): string {
  const body = [VERSION, view ? generation + BEFORE_VIEW + view : generation, run, sequence].join(" ");
  return Buffer.from(`${body} ${checkOf(body)}`).toString("base64url");
}

/** Parses a resume token; undefined for anything that `toResumeToken` did not make. */
export function fromResumeToken(token: string): StatePosition | undefined {
  const text = Buffer.from(token, "base64url").toString("latin1");
  const [version = "", generation = "", run = "", sequence = "", check = "", ...more] = text.split(" ");
  if (version !== VERSION || more.length > 0 || Buffer.from(text, "latin1").toString("base64url") !== token)
    return undefined;
  if (!GENERATION.test(generation) || !RUN.test(run) || !SEQUENCE.test(sequence)) return undefined;
  if (checkOf([version, generation, run, sequence].join(" ")) !== check) return undefined;
  const [log = "", view] = generation.split(BEFORE_VIEW);
  return { generation: log, run, sequence: Number(sequence), ...(view && { view }) };
}
