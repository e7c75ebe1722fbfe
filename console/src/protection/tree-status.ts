import type { CaptureProblem, StatusEntry, StatusSummary } from "#gen/capture_service_pb.js";
import { captures } from "../data/api.js";
import { type Scan, useScan } from "../data/scan.js";

export interface TreeStatus {
  readonly entries: Map<string, StatusEntry>;
  readonly problems: CaptureProblem[];
  /** So far, or of the whole tree once the scan is done. */
  counts?: StatusSummary;
}

/** Compares a tree with its history. It lists at most `entriesMax` entries of each state, and counts all. */
export const useTreeStatus = (request: { path: string; fold: boolean; entriesMax: number }): Scan<TreeStatus> =>
  useScan(
    (): TreeStatus => ({ entries: new Map(), problems: [] }),
    async (found, signal, show) => {
      for await (const { event } of captures.getStatus(request, { signal })) {
        if (event.case === "entry") found.entries.set(event.value.path, event.value);
        else if (event.case === "problem") found.problems.push(event.value);
        else found.counts = event.value;
        show();
      }
    },
  );
