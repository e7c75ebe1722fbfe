import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { rootCertificates } from "node:tls";
import { openRedisLogin } from "../../services/access/redis-login.js";
import { NamedFiles, readNamed } from "../../services/config/named-files.js";
import { readAuthorities } from "../../services/config/pem.js";
import { readPackKeys } from "../../services/replica/pack-keys.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";

const SAVED: Readonly<Record<string, (text: string) => Buffer>> = {
  "a byte-order mark": (text) => Buffer.from(`\ufeff${text}`),
  "a mark and CR LF": (text) => Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`),
  "CR alone": (text) => Buffer.from(text.replaceAll("\n", "\r")),
};

for (const [name, saved] of Object.entries(SAVED))
  test(`a password, keys and certificates are read from files with ${name}`, async (t) => {
    const directory = await tempDir(Cleanup.of(t));
    const fileOf = (leaf: string, text: string): string => {
      writeFileSync(`${directory}/${leaf}`, saved(text));
      return `${directory}/${leaf}`;
    };
    const files = new NamedFiles({ renewed: assert.fail, refused: assert.fail, accepted: assert.fail });
    const settings = {
      redisPasswordFile: fileOf("password", "größer\n"),
      redisCaFile: fileOf("ca", `${rootCertificates[0]}\n`),
    };
    const { password, ca } = (await openRedisLogin(settings, files)).value;
    assert.deepEqual([password, String(ca)], ["größer", `${rootCertificates[0]}\n`]);
    const packKeyFile = fileOf("keys", `# new\n${"1".repeat(64)}\n# old\n${"2".repeat(64)}\n`);
    assert.equal((await readPackKeys({ packKeyFile })).length, 2);
  });

test("another code page is refused, except in the comments of certificates", async (t) => {
  const file = `${await tempDir(Cleanup.of(t))}/file`;
  writeFileSync(file, `# für alle\n${rootCertificates[0]}\n`, "latin1");
  await assert.rejects(readNamed("policyFile", file), /policyFile: .*UTF-8/);
  assert.deepEqual(await readAuthorities(readNamed, ["tlsClientCaFile", file]), readFileSync(file));
});
