import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { useState } from "preact/hooks";
import { type Point, PointSchema } from "#gen/common_pb.js";
import type { Snapshot } from "#gen/snapshot_service_pb.js";
import { snapshots } from "../data/api.js";
import { type Query, useQuery } from "../data/query.js";
import type { Arguments } from "../data/route.js";
import { moment, msOf, visible } from "../parts/format.js";

const HOUR_MS = 3_600_000;
/** The value of its option. No name of a snapshot has a space. */
const OPERATION = "an operation";

/** A point as a link names it: by one of these. `at` is in milliseconds since 1970. */
export type PointArguments = { readonly at?: string; readonly snapshot?: string; readonly operation?: string };

export const anHourAgo = (): PointArguments => ({ at: String(Math.floor((Date.now() - HOUR_MS) / 1_000) * 1_000) });

export function pointIn({ at = "", snapshot, operation }: Arguments): PointArguments | undefined {
  if (snapshot) return { snapshot };
  if (operation) return { operation };
  return /^-?\d{1,14}$/.test(at) ? { at } : undefined;
}

export function toPoint({ at, snapshot, operation }: PointArguments): Point {
  if (snapshot) return create(PointSchema, { kind: { case: "snapshot", value: snapshot } });
  if (operation) return create(PointSchema, { kind: { case: "operation", value: operation } });
  return create(PointSchema, { kind: { case: "time", value: timestampFromMs(Number(at)) } });
}

export function pointText({ at, snapshot, operation }: PointArguments): string {
  if (snapshot) return `In snapshot ${visible(snapshot)}`;
  return operation ? `After operation ${visible(operation)}` : moment(Number(at));
}

/** The snapshots whose trees have `path` or lie below it, newest first. */
export const useSnapshots = (path: string): Query<Snapshot[]> =>
  useQuery(path, async (signal) => (await snapshots.listSnapshots({ path }, { signal })).snapshots.reverse());

/** The value of a datetime-local field, in whole seconds. */
const fieldOf = (ms: number): string =>
  new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);

interface PointFieldsProps {
  readonly point: PointArguments;
  readonly offered: Query<Snapshot[]>;
  onChange(point: PointArguments): void;
}

/** Chooses a time or a snapshot. A time from a link keeps its milliseconds until the user changes the field. */
export function PointFields({ point, offered, onChange }: PointFieldsProps) {
  const { at, snapshot, operation } = point;
  const known = offered.data ?? [];
  const choose = (name: string) => onChange(name ? { snapshot: name } : anHourAgo());
  return (
    <>
      <label>
        Time or snapshot
        <select
          value={snapshot ?? (operation ? OPERATION : "")}
          onChange={(event) => choose(event.currentTarget.value)}
        >
          <option value="">A time</option>
          {operation && <option value={OPERATION}>{pointText(point)}</option>}
          {snapshot && !known.some(({ name }) => name === snapshot) && (
            <option value={snapshot}>Snapshot {visible(snapshot)}</option>
          )}
          {known.map(({ name, path, createTime }) => (
            <option key={name} value={name}>
              {`Snapshot ${name}${path && ` of ${visible(path)}`} · ${moment(msOf(createTime))}`}
            </option>
          ))}
          {offered.error !== undefined && <option disabled>The snapshots could not be listed</option>}
        </select>
      </label>
      {at !== undefined && <TimeField ms={Number(at)} onChange={(ms) => onChange({ at: String(ms) })} />}
    </>
  );
}

function TimeField({ ms, onChange }: { ms: number; onChange(ms: number): void }) {
  // The field keeps its own text, so that a date that is half typed is not overwritten.
  const [first] = useState(fieldOf(ms));
  return (
    <label>
      As it was at ({Intl.DateTimeFormat().resolvedOptions().timeZone})
      <input
        type="datetime-local"
        step={1}
        required
        max="9999-12-31T23:59:59"
        defaultValue={first}
        onInput={({ currentTarget: { value } }) => value && onChange(new Date(value).getTime())}
      />
    </label>
  );
}
