/** I15: whatever is wrong with a URL, neither its refusal nor the name under which it is logged has its secret. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { inspect } from "node:util";
import { type Config, loadConfig } from "../../services/config/config.js";
import { parseMirrorUrl } from "../../services/config/mirror-url.js";
import type { NamedFiles } from "../../services/config/named-files.js";
import { proxyFor } from "../../services/config/proxy.js";
import { rebuildCommand } from "../../services/config/rebuild-command.js";
import { variableOf } from "../../services/config/variables.js";
import { parseRedisUrl, redisServer } from "../../services/errors/index.js";
import { Endpoint } from "../../services/monitoring/webhook/endpoint.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { fc } from "../support/properties.js";
import { LEAK, mirrorUrls, proxyUrls, redisUrls, webhookUrls } from "./secret-urls.js";

const cleanup = Cleanup.of({ after });
const file = `${await tempDir(cleanup)}/safefile.yaml`;
const numRuns = 400;

/** Asserts that the secret is neither in what `show` returns, nor in any property of what it throws. */
async function assertSilent(show: () => unknown): Promise<void> {
  const shown = await (async () => show())().catch((error: unknown) => error);
  assert.doesNotMatch(inspect(shown, { depth: 8 }), LEAK);
}

/** The ways to give a setting, right and wrong. Each returns the environment. */
const ways = fc.constantFrom(
  ...Array.from({ length: 6 }, () => (key: string, url: string) => ({ [variableOf(key)]: url })),
  ...["K: U", 'K: "U"', "K: 'U", "K: [U]", "K:\n\t- U", "K:U", "K=U: 1", "- K: U", "leaseMs: U"].map(
    (form) => (key: string, url: string) => {
      writeFileSync(file, `${form.replace(/[KU]/g, (letter) => (letter === "K" ? key : url))}\n`);
      return { SAFEFILE_CONFIG: file };
    },
  ),
);

const holdsFor = (key: string, urls: fc.Arbitrary<string>, show: (config: Config) => unknown) =>
  fc.assert(
    fc.asyncProperty(urls, ways, (url, way) => assertSilent(() => show(loadConfig(way(key, url))))),
    { numRuns },
  );

/** The name of a server in messages, and where a replica would connect to, which errors and traces name. */
function namesOf(url: string): unknown {
  const parsed = parseRedisUrl(url);
  return [redisServer(url), parsed.db, parsed.kind === "single" && parsed.endpoint];
}

test("a URL of Redis", async () => {
  await holdsFor("redisUrls", redisUrls("host:1"), ({ redisUrls }) => redisUrls.map(namesOf));
  await holdsFor("indexUrl", redisUrls("host:1"), ({ indexUrl }) => indexUrl && namesOf(indexUrl));
});

test("a URL of a mirror", () =>
  holdsFor(
    "mirrorUrl",
    mirrorUrls("host"),
    (config) => rebuildCommand(config) ?? parseMirrorUrl(config.mirrorUrl ?? ""),
  ));

test("a URL of a webhook", () =>
  holdsFor("webhookUrl", webhookUrls("host"), (config) => Endpoint.open(config, {} as NamedFiles)));

test("a URL of a proxy", () =>
  fc.assert(
    fc.asyncProperty(proxyUrls("host:1"), (HTTPS_PROXY) =>
      assertSilent(() => proxyFor(new URL("https://server.test"), { HTTPS_PROXY })?.host),
    ),
    { numRuns },
  ));
