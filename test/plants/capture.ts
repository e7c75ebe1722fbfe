/** The mistakes that would break a capture. */
import type { Plant } from "./plants.js";

export const CAPTURE_PLANTS: readonly Plant[] = [
  {
    name: "a capture does not look for batons under its offer",
    file: "services/capture/engine/cold-commit.js",
    text: "(await reservation.coldPaths()).length < paths.length",
    planted: "false",
    suite: "captures",
    says: /the capture has stored a hot path/,
  },
  {
    name: "a capture takes the same head as proof that it has read what followed it",
    file: "services/capture/engine/journaling.js",
    text: "head && this.restingEpochs.get(item) === epoch - 1",
    planted: "head",
    suite: "captures",
    says: /changed file/,
  },
];
