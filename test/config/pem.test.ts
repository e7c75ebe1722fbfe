import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { NamedFileError, readNamed } from "../../services/config/named-files.js";
import { readAuthorities, readPair } from "../../services/config/pem.js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";

const cleanup = Cleanup.of({ after });
const authority = new Authority(cleanup);
const own = authority.issueForServer();
const other = authority.issueForServer();

const read = (cert: string, key: string) => readPair(readNamed, ["tlsCertFile", cert], ["tlsKeyFile", key]);
const refused = (problem: RegExp) => (error: unknown) => error instanceof NamedFileError && problem.test(error.message);

test("a certificate and its key are read", async () => {
  const { cert, key } = await read(own.cert, own.key);
  assert.match(cert.toString(), /BEGIN CERTIFICATE/);
  assert.match(key.toString(), /BEGIN PRIVATE KEY/);
  assert.match((await readAuthorities(readNamed, ["tlsClientCaFile", authority.ca])).toString(), /BEGIN CERTIFICATE/);
});

test("files that would refuse every connection are refused, and the setting is named", async () => {
  const encrypted = `${own.key}.encrypted`;
  execFileSync("openssl", ["pkcs8", "-topk8", "-in", own.key, "-passout", "pass:x", "-out", encrypted]);
  const damaged = `${own.cert}.damaged`;
  writeFileSync(damaged, "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n");
  await assert.rejects(read(own.cert, other.key), refused(/^tlsKeyFile: .+ does not belong to the certificate in/));
  await assert.rejects(read(own.key, own.key), refused(/^tlsCertFile: .+ holds no certificate in PEM/));
  await assert.rejects(read(own.cert, own.cert), refused(/^tlsKeyFile: .+ holds no private key in PEM/));
  await assert.rejects(read(own.cert, encrypted), refused(/^tlsKeyFile: .+ is encrypted/));
  await assert.rejects(read(damaged, own.key), refused(/^tlsCertFile: .+ holds a damaged certificate/));
  await assert.rejects(read("/nowhere", own.key), refused(/^tlsCertFile: \/nowhere does not exist/));
});
