import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { useState } from "preact/hooks";
import { AuditCalls, type AuditEvent } from "#gen/admin_service_pb.js";
import { Outcome } from "#gen/common_pb.js";
import { ErrorReason } from "#gen/errors_pb.js";
import { admin } from "../data/api.js";
import { METHODS } from "../data/methods.js";
import { usePages } from "../data/query.js";
import { type Arguments, go, linkTo, typedPath } from "../data/route.js";
import { callerName, count, nameOf, visible, words } from "../parts/format.js";
import { Card, PageHead } from "../parts/layout.js";
import { isWithin } from "../parts/names.js";
import { Loaded, Notice } from "../parts/status.js";
import { Table } from "../parts/table.js";
import { Badge, PathLink, Time } from "../parts/text.js";

/** By their names in a link. The first is the default, since the console's own pages make many lookups. */
const KINDS = new Map<string, readonly [string, AuditCalls]>([
  ["", ["All but lookups", AuditCalls.WITHOUT_LOOKUPS]],
  ["reads", ["Reads of contents", AuditCalls.CONTENT_READS]],
  ["all", ["All calls", AuditCalls.UNSPECIFIED]],
]);

const CALLS = METHODS.map(({ name }) => name).sort();

/** A link has a time as its field does, in the browser's zone. */
const timeOf = (text: string) => (Number.isNaN(Date.parse(text)) ? undefined : timestampFromMs(Date.parse(text)));

export function Audit({ args }: { args: Arguments }) {
  const { path = "", id = "", kind = "", call = "", from = "", until = "" } = args;
  const shown = { path, id, kind, call, from, until };
  return <Events key={JSON.stringify(shown)} shown={shown} />;
}

function Events({ shown }: { shown: Record<"path" | "id" | "kind" | "call" | "from" | "until", string> }) {
  const request = {
    path: shown.path,
    identity: shown.id,
    method: shown.call,
    // A filter for one RPC shows its calls even if they are lookups, which the page otherwise hides.
    calls: shown.call && !shown.kind ? AuditCalls.UNSPECIFIED : KINDS.get(shown.kind)?.[1],
    startTime: timeOf(shown.from),
    endTime: timeOf(shown.until),
  };
  const query = usePages("", (pageToken, signal) => admin.listAuditEvents({ ...request, pageToken }, { signal }));
  const [wanted, setWanted] = useState(shown);
  const search = (event: Event): void => {
    event.preventDefault();
    const { path, id } = wanted;
    go(linkTo("audit", { ...wanted, path: typedPath(path.trim()), id: id.trim() }));
    query.reload();
  };
  const field = (name: keyof typeof wanted, label: string, type: "text" | "datetime-local" = "text") => (
    <label>
      {label}
      <input
        type={type as "text"}
        autoCapitalize="off"
        defaultValue={shown[name]}
        onInput={(event) => setWanted({ ...wanted, [name]: event.currentTarget.value })}
      />
    </label>
  );
  const filter = (
    <form class="point" onSubmit={search}>
      {field("path", "Path")}
      {field("id", "Caller")}
      <label>
        Show
        <select value={wanted.kind} onChange={(event) => setWanted({ ...wanted, kind: event.currentTarget.value })}>
          {[...KINDS].map(([name, [text]]) => (
            <option key={name} value={name}>
              {text}
            </option>
          ))}
        </select>
      </label>
      <label>
        Call
        <select value={wanted.call} onChange={(event) => setWanted({ ...wanted, call: event.currentTarget.value })}>
          <option value="">Any</option>
          {CALLS.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      {field("from", "From", "datetime-local")}
      {field("until", "Until", "datetime-local")}
      <button type="submit" class="primary">
        Search
      </button>
    </form>
  );
  return (
    <>
      <PageHead title="Audit trail">What callers did, and what they were refused.</PageHead>
      {query.data?.[0]?.recording === false && (
        <Notice tone="info">
          This replica records no calls. The setting <code>audit: on</code> turns that on.
        </Notice>
      )}
      {query.data?.[0]?.recording && !query.data[0].recordingReads && (
        <Notice tone="info">
          Reads that were allowed are not recorded. The setting <code>auditReads: true</code> turns that on.
        </Notice>
      )}
      {query.data?.some((page) => page.damagedFiles.length > 0) && (
        <Notice tone="warn">
          Events may be missing, because the trail is damaged. Run <code>safefile audit verify</code>.
        </Notice>
      )}
      {filter}
      <Card title="Events">
        <Loaded query={query}>
          {(pages) => (
            <Table
              rows={pages.flatMap((page) => page.events)}
              keyOf={(event) => event.eventId}
              columns={{
                Call: ({ method, note, callCount, possibleRead }) => (
                  <div>
                    <strong>{nameOf(method)}</strong> {callCount > 1 && `× ${count(callCount)}`}
                    {possibleRead && <Badge>Possible read</Badge>}
                    <small>{visible(note)}</small>
                  </div>
                ),
                Path: (event) => <Paths event={event} searched={shown.path} />,
                Caller: (event) => callerName(event.identity),
                Time: (event) => <Time at={event.eventTime} />,
                Result: resultOf,
              }}
              empty={`No event matches.${pages[0]?.recordingReads ? "" : " That does not show that nobody has read a file."}`}
              more={query.more}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}

/** The first path that the search is about, and on request all others that the event names. */
function Paths({ event: { paths, pathCount }, searched }: { event: AuditEvent; searched: string }) {
  const [isOpen, setIsOpen] = useState(false);
  const first = paths.find((path) => isWithin(path, searched)) ?? paths[0];
  if (first === undefined) return null;
  const listed = isOpen ? [first, ...paths.filter((path) => path !== first)] : [first];
  const rest = pathCount - listed.length;
  return (
    <div>
      {listed.map((path) => (
        <div key={path}>
          <PathLink path={path} />
        </div>
      ))}
      {!isOpen && paths.length > 1 ? (
        <button type="button" class="link" onClick={() => setIsOpen(true)}>
          and {count(rest)} more
        </button>
      ) : (
        rest > 0 && <small>and {count(rest)} more, which this list does not have</small>
      )}
    </div>
  );
}

/** Only a call that has done its work is green. */
function resultOf({ begun, code, reason, outcome, dryRun, replayed }: AuditEvent) {
  if (begun) return <Badge>{dryRun ? "Dry run begun" : "Begun"}</Badge>;
  if (code !== 0) return <Badge tone="bad">{`${dryRun ? "Dry run: " : ""}${words(ErrorReason[reason])}`}</Badge>;
  if (dryRun) return <Badge tone="info">Dry run</Badge>;
  if (outcome === Outcome.UNKNOWN) return <Badge tone="warn">Outcome unknown</Badge>;
  if (replayed) return <Badge>Repeated</Badge>;
  return outcome === Outcome.NOT_COMMITTED ? <Badge>Nothing changed</Badge> : <Badge tone="good">Done</Badge>;
}
