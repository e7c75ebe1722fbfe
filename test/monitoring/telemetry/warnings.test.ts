import assert from "node:assert/strict";
import test from "node:test";
import { telemetryWarnings } from "../../../services/monitoring/telemetry/warnings.js";

test("I15: a warning waits for the log, comes once, and quotes no secret", () => {
  const logged: string[] = [];
  telemetryWarnings.add("Dropped 12 spans");
  telemetryWarnings.logTo((text) => logged.push(text));
  telemetryWarnings.add("Dropped 345 spans");
  telemetryWarnings.add("Could not parse 'http://me:canary@host:x/v1?key=canary'");
  telemetryWarnings.add('Header "key" has invalid value (canary) and will be ignored');
  assert.deepEqual(logged, [
    "Dropped 12 spans",
    "Could not parse 'http://host:x/v1'",
    'Header "key" has invalid value and will be ignored',
  ]);
});
