import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { useState } from "preact/hooks";
import { useAction } from "../data/action.js";
import { type Arguments, linkTo, remember, typedPath } from "../data/route.js";
import { PageHead } from "../parts/layout.js";
import { Problem } from "../parts/status.js";
import { anHourAgo, pointIn, TimeField } from "../past/point.js";
import { KeepTimes } from "./keep-times.js";
import { preview } from "./plan.js";

/** Selects the changes of one caller. A link may name the directory, the caller and, as `at`, the first change. */
export function UndoForm({ args }: { args: Arguments }) {
  const [path, setPath] = useState(args.path ?? "");
  const [identity, setIdentity] = useState(args.identity ?? "");
  const [sinceMs, setSinceMs] = useState(Number(pointIn(args)?.at ?? anHourAgo().at));
  const [untilMs, setUntilMs] = useState(/^\d{1,14}$/.test(args.until ?? "") ? Number(args.until) : undefined);
  const [keepTimes, setKeepTimes] = useState(args.times !== "new");
  const action = useAction(async () => {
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
        <label>
          Directory
          <input
            placeholder="The whole volume"
            autoCapitalize="off"
            value={path}
            onInput={(event) => setPath(event.currentTarget.value)}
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
