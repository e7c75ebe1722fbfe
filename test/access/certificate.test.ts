import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { type Certificate, callerOfCertificate } from "../../services/access/certificate.js";
import { callerOfForwarded } from "../../services/access/forwarded.js";
import { UnauthenticatedError } from "../../services/errors/index.js";
import { Authority, type Wanted } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";

const cleanup = Cleanup.of({ after });
const authority = new Authority(cleanup);

const issued = (wanted: Wanted): Certificate =>
  new X509Certificate(readFileSync(authority.issue(wanted).cert)).toLegacyObject() as unknown as Certificate;

const NAMED: readonly (readonly [wanted: Wanted, identity: string, groups?: readonly string[]])[] = [
  [
    { subject: "/CN=admin", names: ["URI:spiffe://acme.example/ns/ci/sa/build", "DNS:a.example", "DNS:b.example"] },
    "spiffe://acme.example/ns/ci/sa/build",
    [
      "spiffe://acme.example",
      "spiffe://acme.example/ns",
      "spiffe://acme.example/ns/ci",
      "spiffe://acme.example/ns/ci/sa",
    ],
  ],
  [{ subject: "/CN=admin", names: ["DNS:Web.Example", "IP:127.0.0.1"] }, "dns:web.example"],
  [{ subject: "/O=Acme/CN=Jörg Müller" }, "cn:Jörg Müller"],
  [{ subject: "/CN=alice", names: ["email:alice@acme.example"] }, "cn:alice"],
  // A common name cannot pass for a URI.
  [{ subject: "/CN=spiffe:\\/\\/acme.example\\/ns" }, "cn:spiffe://acme.example/ns"],
];

for (const [wanted, identity, groups = []] of NAMED)
  test(`a certificate names ${identity}`, () => {
    assert.deepEqual(callerOfCertificate(issued(wanted)), { identity, groups });
  });

const NAMELESS: Readonly<Record<string, Wanted>> = {
  "two URIs": { names: ["URI:spiffe://a/x", "URI:spiffe://a/admin"] },
  "a URI that reads like two": { names: ["URI:spiffe://a/x, URI:spiffe://a/admin"] },
  "a URI that reads like a name and a URI": { names: ["URI:x, DNS:a.example"] },
  "a URI that is no SPIFFE ID": { names: ["URI:https://a.example/x"] },
  "a URI that reads like a common name": { names: ["URI:cn:alice"] },
  "a SPIFFE ID in another spelling": { names: ["URI:spiffe://Acme.example/ns"] },
  "a SPIFFE ID that leads up": { names: ["URI:spiffe://a/x/../admin"] },
  "a SPIFFE ID with a slash at the end": { names: ["URI:spiffe://a/x/"] },
  "a SPIFFE ID of an authority": { names: ["URI:spiffe://a"] },
  "two DNS names": { subject: "/CN=alice", names: ["DNS:a.example", "DNS:b.example"] },
  "a DNS name for many hosts": { names: ["DNS:*.example"] },
  "a DNS name that reads like two": { names: ["DNS:a.example, DNS:b.example"] },
  "no name": { subject: "/O=Acme" },
  "two common names": { subject: "/CN=alice/CN=admin" },
  "a common name with an invisible character": { subject: "/CN=ad\u200bmin" },
  "a common name that is not composed": { subject: "/CN=Jo\u0308rg" },
};

for (const [what, wanted] of Object.entries(NAMELESS))
  test(`a certificate with ${what} names no caller`, () => {
    const certificate = issued(wanted);
    assert.throws(
      () => callerOfCertificate(certificate),
      (error) => error instanceof UnauthenticatedError && error.metadata.problem === "malformed",
    );
  });

const ENVOY = "By=spiffe://acme.example/ns/files;Hash=0a1b";

test("the last element of Envoy's header names the caller", () => {
  for (const header of [
    `${ENVOY};Subject="";URI=spiffe://a/web`,
    `URI=spiffe://a/admin,${ENVOY};URI=spiffe://a/web`,
    `${ENVOY};Subject="CN=x\\", URI=spiffe://a/admin";URI=spiffe://a/web;DNS=a.example;DNS=b.example`,
    `${ENVOY};URI="spiffe://a/web"`,
    // The caller opens a quotation that would swallow a part of the proxy's element.
    `x=",${ENVOY};Subject="CN=,URI=spiffe://a/admin,";URI=spiffe://a/web`,
    `x=\\,${ENVOY};Subject="O=\\"";URI=spiffe://a/web`,
  ])
    assert.deepEqual(callerOfForwarded(header), { identity: "spiffe://a/web", groups: ["spiffe://a"] }, header);
});

test("Envoy's header without one clear name is refused", () => {
  for (const header of [
    "",
    `URI=spiffe://a/web,${ENVOY}`,
    `${ENVOY};URI=spiffe://a/web;URI=spiffe://a/admin`,
    `${ENVOY};URI=spiffe://a/web/`,
    `${ENVOY};Subject="CN=alice`,
    "spiffe://a/web",
  ])
    assert.throws(() => callerOfForwarded(header), { reason: "UNAUTHENTICATED" }, header);
  assert.throws(
    () => callerOfForwarded(undefined),
    (error) => error instanceof UnauthenticatedError && error.metadata.problem === "missing",
  );
});
