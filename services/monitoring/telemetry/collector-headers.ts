import { parseKeyPairsIntoRecord } from "@opentelemetry/core";
import { telemetryWarnings } from "./warnings.js";

/** What both HTTP and gRPC take as a header. */
const NAME = /^[\w.-]+$/;
const VALUE = /^[ -~]+$/;

function isValid(entry: string): boolean {
  const [name = "", value = ""] = Object.entries(parseKeyPairsIntoRecord(entry))[0] ?? [];
  return NAME.test(name) && VALUE.test(value);
}

/**
 * Warns of malformed entries in the variables with a collector's headers. The SDK skips some of them in silence, and
 * cuts a value at a semicolon. The others are removed here, because the errors of Node and gRPC would quote them. A
 * warning has only their positions: in a malformed entry, the name too may hold the secret (I15).
 */
export function checkCollectorHeaders(env: NodeJS.ProcessEnv): void {
  for (const signal of ["", "TRACES_", "METRICS_"]) {
    const variable = `OTEL_EXPORTER_OTLP_${signal}HEADERS`;
    const entries = env[variable]?.split(",").filter((entry) => entry.trim() !== "") ?? [];
    const positions = entries.flatMap((entry, at) => (isValid(entry) && !entry.includes(";") ? [] : at + 1));
    if (positions.length === 0) continue;
    env[variable] = entries.filter(isValid).join(",");
    telemetryWarnings.add(
      `${variable} is malformed in entry ${positions.join(", ")}, which the collector does not get as written. Write NAME=VALUE in ASCII, with commas between entries. In a value, percent-encode , ; and %.`,
    );
  }
}
