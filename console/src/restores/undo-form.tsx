import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { useRef, useState } from "preact/hooks";
import { useAction } from "../data/action.js";
import { useQuery } from "../data/query.js";
import { type Arguments, linkTo, remember, typedPath } from "../data/route.js";
import { moment, visible } from "../parts/format.js";
import { PageHead } from "../parts/layout.js";
import { Problem } from "../parts/status.js";
import { anHourAgo, pointIn, TimeField } from "../past/point.js";
import { KeepTimes } from "./keep-times.js";
import { preview } from "./plan.js";
import { recentCallers } from "./recent-callers.js";

/** How far the form searches the operations for a caller. Beyond that, the preview tells. */
const PAGES_MAX = 8;
const OFFERED_MAX = 12;

/** Throws if the directory or the caller is mistyped. An empty preview would suggest that no harm was done. */
async function checkNames(path: string, identity: string, sinceMs: number): Promise<void> {
  const found = await recentCallers(path, sinceMs, PAGES_MAX);
  if (!found) throw new Error(`There is no directory "${path}", and the history knows of none.`);
  const { names, isComplete } = found;
  if (!isComplete || names.includes(identity)) return;
  const others = names.length > 0 ? `These callers have: ${names.slice(0, OFFERED_MAX).join(", ")}.` : "No caller has.";
  throw new Error(`"${identity}" has changed nothing in ${path || "the volume"} since ${moment(sinceMs)}. ${others}`);
}

/** Selects the changes of one caller. A link may name the directory, the caller and, as `at`, the first change. */
export function UndoForm({ args }: { args: Arguments }) {
  const [path, setPath] = useState(args.path ?? "");
  const [identity, setIdentity] = useState(args.identity ?? "");
  const [sinceMs, setSinceMs] = useState(Number(pointIn(args)?.at ?? anHourAgo().at));
  const [untilMs, setUntilMs] = useState(/^\d{1,14}$/.test(args.until ?? "") ? Number(args.until) : undefined);
  const [keepTimes, setKeepTimes] = useState(args.times !== "new");
  // A path that is half typed is not looked up.
  const [settled, setSettled] = useState(typedPath(path));
  const latest = useQuery(settled, (signal) => recentCallers(settled, 0, 1, signal));
  // The names stay while the next ones load, so that nothing moves under the pointer.
  const shown = useRef<readonly string[]>([]);
  shown.current = latest.data?.names ?? shown.current;
  const offered = shown.current;
  const action = useAction(async () => {
    await checkNames(typedPath(path), identity.trim(), sinceMs);
    const untilTime = untilMs === undefined ? undefined : timestampFromMs(untilMs);
    const value = { identity: identity.trim(), sinceTime: timestampFromMs(sinceMs), untilTime };
    const span = { at: String(sinceMs), until: String(untilMs ?? "") };
    remember(linkTo("restores", { view: "undo", path, identity, ...span, times: keepTimes ? "" : "new" }));
    await preview({ path: typedPath(path), point: { case: "undo", value }, keepTimes });
  });
  return (
    <>
      <PageHead title="Undo what a caller did">
        Later changes of others stay, and are named. You get a preview first.
      </PageHead>
      <form class="card form" onSubmit={action.run}>
        <label>
          Caller
          <input
            required
            placeholder="As under Operations, such as token:worker"
            autoCapitalize="off"
            value={identity}
            onInput={(event) => setIdentity(event.currentTarget.value)}
          />
        </label>
        {offered.length > 0 && (
          <div class="actions">
            <small>Latest callers:</small>
            {offered.slice(0, OFFERED_MAX).map((name) => (
              <button
                key={name}
                type="button"
                class="chip plain"
                aria-pressed={name === identity.trim()}
                onClick={() => setIdentity(name)}
              >
                {visible(name)}
              </button>
            ))}
          </div>
        )}
        <label>
          Directory
          <input
            placeholder="The whole volume"
            autoCapitalize="off"
            value={path}
            onInput={(event) => setPath(event.currentTarget.value)}
            onChange={(event) => setSettled(typedPath(event.currentTarget.value))}
          />
        </label>
        <TimeField label="From" ms={sinceMs} onChange={setSinceMs} />
        <label class="switch">
          <input
            type="checkbox"
            checked={untilMs !== undefined}
            onChange={(event) => setUntilMs(event.currentTarget.checked ? Date.now() : undefined)}
          />
          <span>
            Keep its newest changes <small>Such as those of a build that was mended.</small>
          </span>
        </label>
        {untilMs !== undefined && <TimeField label="Until" ms={untilMs} onChange={setUntilMs} />}
        <KeepTimes isOn={keepTimes} onChange={setKeepTimes} />
        <Problem error={action.error} />
        <button type="submit" class="primary" aria-busy={action.isBusy}>
          Preview
        </button>
      </form>
    </>
  );
}
