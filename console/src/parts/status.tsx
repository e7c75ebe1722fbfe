import { Code, ConnectError } from "@connectrpc/connect";
import { CircleAlert, CircleCheck, Info } from "lucide-preact";
import type { ComponentChildren } from "preact";
import type { Action } from "../data/action.js";
import { hasCode, isUnanswered, token } from "../data/api.js";
import type { Query } from "../data/query.js";
import type { Scan } from "../data/scan.js";
import { useSession } from "../data/session.js";
import type { Stream } from "../data/stream.js";
import { moment } from "./format.js";
import { Badge, Sentence, type Tone } from "./text.js";

export function Notice({ tone, children }: { tone: Tone; children: ComponentChildren }) {
  const Icon = tone === "good" ? CircleCheck : tone === "info" ? Info : CircleAlert;
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      <Icon />
      <div>{children}</div>
    </div>
  );
}

export function Problem({ error, children }: { error: unknown; children?: ComponentChildren }) {
  if (!error) return null;
  const sentence = ConnectError.from(error).rawMessage;
  return (
    <Notice tone="bad">
      {hasCode(error, Code.PermissionDenied) && (
        <strong>{token.value ? "You do not have this right." : "Sign in, if you have a token for this."} </strong>
      )}
      <Sentence text={isUnanswered(error) ? `The replica did not answer (${sentence}).` : sentence} /> {children}
    </Notice>
  );
}

export const ActionProblem = ({ action: { error } }: { action: Action }) => (
  <Problem error={error}>
    {isUnanswered(error) && "It may have done what you asked. Press the button again: nothing is done twice."}
  </Problem>
);

/** Shows an answer, or that it is awaited, or why it is missing or old. */
export function Loaded<T>({ query, children }: { query: Query<T>; children: (data: T) => ComponentChildren }) {
  const { data, error, reload } = query;
  return (
    <>
      <Problem error={error}>
        {data !== undefined && "What you see may be out of date. "}
        <button type="button" class="link" onClick={reload}>
          Try again
        </button>
      </Problem>
      {data !== undefined ? children(data) : !error && <Loading />}
    </>
  );
}

export const Loading = () => (
  <p class="empty loading" role="status">
    Loading…
  </p>
);

/** Says that a scan is under way, or why it has broken off. */
export function Scanning({ scan, children }: { scan: Scan<unknown>; children: ComponentChildren }) {
  if (scan.isDone) return null;
  return scan.error ? (
    <Problem error={scan.error}>
      What you see is not complete.{" "}
      <button type="button" class="link" onClick={scan.restart}>
        Try again
      </button>
    </Problem>
  ) : (
    <p class="more loading" role="status">
      {children}
    </p>
  );
}

/** The age of what a scan of the live tree has found. */
export const ScanAge = ({ scan }: { scan: Scan<unknown> }) =>
  scan.isDone ? (
    <p class="more">
      As of {moment(scan.startMs)}
      <button type="button" onClick={scan.restart}>
        Look again
      </button>
    </p>
  ) : null;

const STATES = {
  connecting: "Connecting",
  live: "Live",
  interrupted: "Reconnecting",
  behind: "Not live",
  refused: "Not live",
  ended: "Not live",
};

/** A stream stays open at a frozen replica, and does not tell whether the page could load what has changed. */
export function Live({ stream, query }: { stream: Stream; query: Query<unknown> }) {
  const isBehind = Boolean(useSession().error || query.error || query.isStale);
  const state = stream.state === "live" && isBehind ? "behind" : stream.state;
  const tone = state === "live" ? "good" : state === "interrupted" || state === "behind" ? "warn" : "plain";
  return (
    <span role="status" class="live">
      <Badge tone={tone}>{STATES[state]}</Badge>
    </span>
  );
}

/** Says that a list is incomplete, unless `more` is missing. */
export const More = ({ more, children }: { more: (() => void) | undefined; children?: ComponentChildren }) =>
  more ? (
    <p class="more">
      {children}
      <button type="button" onClick={more}>
        Show more
      </button>
    </p>
  ) : null;
