import { useState } from "preact/hooks";
import { overlaps } from "#coverage";
import { OverwritePolicy, type StartRestoreRequest } from "#gen/recovery_service_pb.js";
import { useAction } from "../data/action.js";
import { type Arguments, typedPath } from "../data/route.js";
import { useSession } from "../data/session.js";
import { PageHead } from "../parts/layout.js";
import { Problem } from "../parts/status.js";
import { anHourAgo, type PointArguments, PointFields, pointIn, toPoint, useOffers } from "../past/point.js";
import { KeepTimes } from "./keep-times.js";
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
  const [point, setPoint] = useState(pointIn(args) ?? anHourAgo());
  const all = useOffers("");
  const offered = { ...all, data: all.data?.filter(({ tree }) => overlaps(tree, typedPath(path))) };
  const [keepTimes, setKeepTimes] = useState(true);
  const [makeRoom, setMakeRoom] = useState(false);
  const [way, setWay] = useState("replace");
  const [target, setTarget] = useState("");
  const mayMakeRoom = useSession().mayAdminister && way !== "copy";
  const action = useAction(async () => {
    const targetPath = way === "copy" ? typedPath(target) : "";
    // To the service, an empty target means "in place".
    if (way === "copy" && targetPath === "") throw new Error("Name a directory below the root as the target.");
    await preview({
      path: typedPath(path),
      point: asOf(point),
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
          />
        </label>
        <PointFields point={point} offered={offered} onChange={setPoint} />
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
