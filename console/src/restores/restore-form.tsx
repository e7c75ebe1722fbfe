import { useRef, useState } from "preact/hooks";
import { overlaps } from "#coverage";
import { OverwritePolicy, type StartRestoreRequest } from "#gen/recovery_service_pb.js";
import { useAction } from "../data/action.js";
import { useQuery } from "../data/query.js";
import { type Arguments, linkTo, remember, typedPath } from "../data/route.js";
import { useSession } from "../data/session.js";
import { PageHead } from "../parts/layout.js";
import { Loading, Notice, Problem } from "../parts/status.js";
import { DeletedEarlier } from "../past/gone.js";
import { lastStateOf } from "../past/last-state.js";
import { anHourAgo, offersAt, type PointArguments, PointFields, pointIn, toPoint, useOffers } from "../past/point.js";
import { KeepTimes } from "./keep-times.js";
import { plainPath } from "./plain-path.js";
import { preview } from "./plan.js";

const WAYS = {
  replace: ["Bring back changed and deleted files", "Files that were created since then stay."],
  exact: ["Make the tree as it was", "Also deletes files that were created since then. They stay in the history."],
  missing: ["Bring back only deleted files", "No existing file changes."],
  copy: ["Restore to another directory", "The tree itself does not change."],
};

function asOf(point: PointArguments): StartRestoreRequest["point"] {
  const { kind } = toPoint(point);
  if (kind.case === "time") return { case: "asOfTime", value: kind.value };
  return { case: kind.case === "snapshot" ? "asOfSnapshot" : "asOfOperation", value: kind.value ?? "" };
}

export function RestoreForm({ args }: { args: Arguments }) {
  const [path, setPath] = useState(args.path ?? "");
  // A path that is half typed is not looked up.
  const [settled, setSettled] = useState(typedPath(path));
  const [chosen, setChosen] = useState(pointIn(args));
  const all = useOffers(settled);
  const offered = { ...all, data: all.data?.filter(({ tree }) => overlaps(tree, typedPath(path))) };
  const proposal = useQuery(
    JSON.stringify([settled, all.data !== undefined || all.error !== undefined]),
    async (signal) => (all.data || all.error ? await lastStateOf(settled, all.data ?? [], signal) : undefined),
  );
  // The fields stay while the next proposal loads, so that nothing moves under the pointer.
  const shown = useRef<PointArguments | undefined>(undefined);
  if (!chosen) shown.current = proposal.data?.point ?? shown.current ?? (proposal.error ? anHourAgo() : undefined);
  const point = chosen ?? shown.current;
  const deletion = proposal.data?.deletion;
  const [keepTimes, setKeepTimes] = useState(args.times !== "new");
  const [makeRoom, setMakeRoom] = useState(args.room === "make");
  const [way, setWay] = useState(args.way && Object.hasOwn(WAYS, args.way) ? args.way : "replace");
  const [target, setTarget] = useState(args.target ?? "");
  const mayMakeRoom = useSession().mayAdminister && way !== "copy";
  const action = useAction(async () => {
    const targetPath = way === "copy" ? plainPath("Target", target) : "";
    // To the service, an empty target means "in place".
    if (way === "copy" && targetPath === "") throw new Error("Name a directory below the root as the target.");
    // A link from another page has the exact path.
    const tree = path === args.path ? typedPath(path) : plainPath("Directory", path);
    const isSettled = settled === tree && (proposal.data || proposal.error);
    const wanted = chosen ?? (isSettled ? point! : (await lastStateOf(tree, await offersAt(tree))).point);
    const options = { way, target, times: keepTimes ? "" : "new", room: makeRoom ? "make" : "" };
    remember(linkTo("restores", { view: "new", path, ...chosen, ...options }));
    await preview({
      path: tree,
      undelete: true,
      point: asOf(wanted),
      overwritePolicy: way === "missing" ? OverwritePolicy.NEVER : OverwritePolicy.ALWAYS,
      deleteExtra: way === "exact",
      targetPath,
      keepTimes,
      makeRoom: makeRoom && mayMakeRoom,
    });
  });
  return (
    <>
      <PageHead title="Restore a tree">You get a preview first. Nothing changes until you confirm it.</PageHead>
      <form class="card form" onSubmit={action.run}>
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
        {point ? (
          <PointFields key={JSON.stringify(shown.current)} point={point} offered={offered} onChange={setChosen} />
        ) : (
          <Loading />
        )}
        {!chosen && deletion?.restoreTime && (
          <Notice tone="info">
            <p>This directory is gone. The point above is its last state.</p>
            <DeletedEarlier path={settled} deletion={deletion} />
          </Notice>
        )}
        <fieldset>
          <legend>What to do</legend>
          {Object.entries(WAYS).map(([name, [title, detail]]) => (
            <label key={name} class="choice">
              <input type="radio" name="way" checked={way === name} onChange={() => setWay(name)} />
              <span>
                {title} <small>{detail}</small>
              </span>
            </label>
          ))}
        </fieldset>
        {way === "copy" && (
          <label>
            Target
            <input
              required
              autoCapitalize="off"
              value={target}
              onInput={(event) => setTarget(event.currentTarget.value)}
            />
          </label>
        )}
        <KeepTimes isOn={keepTimes} onChange={setKeepTimes} />
        {mayMakeRoom && (
          <label class="switch">
            <input type="checkbox" checked={makeRoom} onChange={(event) => setMakeRoom(event.currentTarget.checked)} />
            <span>
              Make room{" "}
              <small>If space is short, lists what other programs wrote since then, to save elsewhere or drop.</small>
            </span>
          </label>
        )}
        <Problem error={action.error} />
        <button type="submit" class="primary" aria-busy={action.isBusy}>
          Preview
        </button>
      </form>
    </>
  );
}
