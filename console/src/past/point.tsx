import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { useState } from "preact/hooks";
import { type Point, PointSchema } from "#gen/common_pb.js";
import {
  type CapturedState,
  type ListSnapshotsRequest,
  type Snapshot,
  SnapshotRole,
} from "#gen/snapshot_service_pb.js";
import { snapshots } from "../data/api.js";
import { type Pages, type Query, usePages } from "../data/query.js";
import type { Arguments } from "../data/route.js";
import { count, moment, msOf, visible } from "../parts/format.js";

const HOUR_MS = 3_600_000;
/** The value of its option. No name of a snapshot has a space. */
const OPERATION = "an operation";
/** How many snapshots, and how many captures, are offered before the user asks for older ones. */
const PAGE_SIZE = 500;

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

/** A snapshot or a capture that one can choose. */
export interface Offer {
  readonly point: PointArguments;
  readonly tree: string;
  readonly timeMs: number;
  readonly group: string;
  readonly text: string;
  readonly hasLabels?: boolean;
  /** Whether an alarm keeps it, or has kept it. */
  readonly isGood?: boolean;
}

const GROUPS = ["Kept by an alarm", "Restore points", "Snapshots", "Captures"] as const;

const textOf = (timeMs: number, tree: string, ...more: string[]): string =>
  [moment(timeMs), visible(tree), ...more].filter(Boolean).join(" · ");

function snapshotOffer(snapshot: Snapshot): Offer {
  const { name, path, role, contentTime, suspect, editTime, unsteady, unsteadyDirectories } = snapshot;
  const timeMs = msOf(contentTime);
  const isGood = role === SnapshotRole.GOOD_STATE || role === SnapshotRole.FORMER_GOOD_STATE;
  const group = GROUPS[isGood ? 0 : role === SnapshotRole.RESTORE_POINT ? 1 : 2];
  const title = role === SnapshotRole.RESTORE_POINT ? "restore point" : name;
  const places = unsteadyDirectories.map((each) => visible(each || "/")).join(", ");
  const marks = [
    suspect ? "may hold damage" : "",
    unsteady ? `unsteady${places && ` in ${places}`}` : "",
    editTime ? "edited by a purge" : "",
  ];
  const labels = Object.entries(snapshot.labels).map(([key, value]) => visible(`${key}=${value}`));
  const text = textOf(timeMs, path, title, ...marks, labels.join(" "));
  return { point: { snapshot: name }, tree: path, timeMs, group, text, isGood, hasLabels: labels.length > 0 };
}

function captureOffer(state: CapturedState): Offer {
  const timeMs = msOf(state.createTime);
  const counts = {
    new: state.entriesNew,
    changed: state.entriesChanged,
    deleted: state.entriesDeleted,
    "left out": state.leftOutCount,
  };
  const found = Object.entries(counts).flatMap(([word, entries]) => (entries > 0n ? `${count(entries)} ${word}` : []));
  const text = textOf(timeMs, state.path, found.join(", ") || "no change");
  return { point: { at: String(timeMs) }, tree: state.path, timeMs, group: GROUPS[3], text };
}

interface OfferPage {
  readonly offers: readonly Offer[];
  readonly nextPageToken: string;
}

type Asked = Partial<Pick<ListSnapshotsRequest, "path" | "labels" | "onlyCaptures" | "pageToken">>;

async function pageOf(asked: Asked, signal?: AbortSignal): Promise<OfferPage> {
  const page = await snapshots.listSnapshots({ ...asked, pageSize: PAGE_SIZE, newestFirst: true }, { signal });
  const offers = [...page.snapshots.map(snapshotOffer), ...page.captures.map(captureOffer)];
  return { offers, nextPageToken: page.nextPageToken };
}

const offersIn = (pages: readonly OfferPage[]): Offer[] =>
  pages.flatMap(({ offers }) => offers).sort((left, right) => right.timeMs - left.timeMs);

/** The newest snapshots and captures whose trees have `path` or lie below it, newest first. */
export const offersAt = async (path: string): Promise<Offer[]> =>
  offersIn(await Promise.all([pageOf({ path }), pageOf({ path, onlyCaptures: true })]));

export interface Offers extends Query<Offer[]> {
  /** Loads older ones. Undefined if there are none. */
  readonly more: (() => void) | undefined;
  /** The filter as it was typed: `key=value`, or empty. */
  readonly label: string;
  setLabel(label: string): void;
  /** The snapshots with that label. Undefined without a filter, and while they load. `data` is never filtered. */
  readonly labelled: Offer[] | undefined;
}

/** Without `asked`, it makes no call. */
const useOfferPages = (asked: Asked | undefined): Pages<OfferPage> =>
  usePages(JSON.stringify(asked ?? null), async (pageToken, signal) =>
    asked ? await pageOf({ ...asked, pageToken }, signal) : { offers: [], nextPageToken: "" },
  );

/** As `offersAt`, with older pages and a filter by label. */
export function useOffers(path: string): Offers {
  const [label, setLabel] = useState("");
  const [key = "", ...value] = label.trim().split("=");
  const named = useOfferPages({ path });
  const captured = useOfferPages({ path, onlyCaptures: true });
  const filtered = useOfferPages(key ? { path, labels: { [key]: value.join("=") } } : undefined);
  const open = (key ? [filtered] : [named, captured]).filter(({ more }) => more);
  return {
    data: named.data && captured.data && offersIn([...named.data, ...captured.data]),
    error: named.error ?? captured.error ?? filtered.error,
    reload() {
      for (const each of [named, captured, filtered]) each.reload();
    },
    more:
      open.length === 0
        ? undefined
        : () => {
            for (const each of open) each.more?.();
          },
    label,
    setLabel,
    labelled: key && filtered.data ? offersIn(filtered.data) : undefined,
  };
}

/** The value of its option. */
const valueFor = ({ at, snapshot }: PointArguments): string => snapshot ?? (at ? `at ${at}` : OPERATION);

/** The value of a datetime-local field, in whole seconds. */
const fieldOf = (ms: number): string =>
  new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);

interface PointFieldsProps {
  readonly point: PointArguments;
  readonly offered: Offers;
  onChange(point: PointArguments): void;
}

/**
 * Chooses a snapshot, a capture or any time. A time from a link keeps its milliseconds until the user changes the
 * field.
 */
export function PointFields({ point, offered, onChange }: PointFieldsProps) {
  const { at, snapshot, operation } = point;
  const known = offered.labelled ?? offered.data ?? [];
  const [isTyped, setIsTyped] = useState(false);
  const offerOf = (value: string) => known.find((each) => valueFor(each.point) === value);
  const isOffered = !isTyped && offerOf(valueFor(point)) !== undefined;
  const choose = (value: string): void => {
    setIsTyped(value === "");
    onChange(value ? (offerOf(value)?.point ?? point) : at ? point : anHourAgo());
  };
  return (
    <>
      <label>
        Capture, snapshot or time
        <select value={isOffered || !at ? valueFor(point) : ""} onChange={(event) => choose(event.currentTarget.value)}>
          <option value="">A time</option>
          {!isOffered && !at && (
            <option value={valueFor(point)}>
              {operation ? pointText(point) : `Snapshot ${visible(snapshot ?? "")}`}
            </option>
          )}
          {GROUPS.filter((name) => known.some(({ group }) => group === name)).map((name) => (
            <optgroup key={name} label={name}>
              {known
                .filter(({ group }) => group === name)
                .map((each) => (
                  <option key={valueFor(each.point) + each.tree} value={valueFor(each.point)}>
                    {each.text}
                  </option>
                ))}
            </optgroup>
          ))}
          {offered.labelled?.length === 0 && <option disabled>No snapshot has this label</option>}
          {offered.error !== undefined && <option disabled>Captures and snapshots could not be listed</option>}
        </select>
      </label>
      {offered.more && (
        <button type="button" onClick={offered.more}>
          List older ones
        </button>
      )}
      {(offered.label || offered.more || offered.data?.some(({ hasLabels }) => hasLabels)) && (
        <label>
          Only snapshots with the label
          <input
            placeholder="key=value"
            autoCapitalize="off"
            defaultValue={offered.label}
            onChange={(event) => offered.setLabel(event.currentTarget.value)}
            onKeyDown={(event) => {
              if (event.key !== "Enter") return;
              // Enter would submit the form, with the point that was chosen before.
              event.preventDefault();
              offered.setLabel(event.currentTarget.value);
            }}
          />
        </label>
      )}
      {at !== undefined && !isOffered && (
        <TimeField
          ms={Number(at)}
          onChange={(ms) => {
            setIsTyped(true);
            onChange({ at: String(ms) });
          }}
        />
      )}
    </>
  );
}

export function TimeField({
  label = "As it was at",
  ms,
  onChange,
}: {
  label?: string;
  ms: number;
  onChange(ms: number): void;
}) {
  // The field keeps its own text, so that a date that is half typed is not overwritten.
  const [first] = useState(fieldOf(ms));
  return (
    <label>
      {label} ({Intl.DateTimeFormat().resolvedOptions().timeZone})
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
