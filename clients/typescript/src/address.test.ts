import assert from "node:assert/strict";
import test from "node:test";
import { AddressError, readAddress } from "./address.js";
import { endpointOf } from "./endpoint.js";

test("a malformed address is refused at once, and the error names the mistake and the right form", () => {
  for (const [address, says] of [
    ["localhost", /port is missing. Did you mean localhost:7420\?/],
    ["localhost:", /port is missing. Did you mean localhost:7420\?/],
    ["http://host:7420", /"http:\/\/" does not belong there. Did you mean host:7420\?/],
    ["http://host:7420/", /"http:\/\/" does not belong there. Give host:port/],
    ["grpc://host:7420", /"grpc:\/\/"/],
    ["host:7420/path", /more than a host and a port/],
    ["user@host:7420", /more than a host and a port/],
    ["host:7420:x", /more than a host and a port/],
    ["host:x", /"x" is no port/],
    [":7420", /host is missing. Did you mean 127.0.0.1:7420\?/],
    ["", /is empty/],
    ["::1", /needs brackets. Did you mean \[::1\]:7420\?/],
    ["fe80::1%eth0", /needs brackets/],
    ["[::1]", /port is missing. Did you mean \[::1\]:7420\?/],
    ["[nonsense]:7420", /no IPv6 address/],
    [" host:7420", /space .* Did you mean host:7420\?/],
    ["host :7420", /space/],
    ["host:7420\n", /control character/],
    ["host:99999", /"99999" is no port from 1 to 65535/],
    ["host:0", /no port/],
    ["ipv4:10.0.0.1:7420,10.0.0.2", /port is missing/],
    ["a:7420,b:7420", /holds a comma. Give several addresses as an array/],
    ["127.0.0.1:38420,", /holds a comma/],
    ["unix:", /names no socket/],
  ] as const) {
    assert.throws(
      () => readAddress(address, false),
      (error) => error instanceof AddressError && says.test(error.message),
      address,
    );
  }
});

test("an address that may hold a secret is not shown", () => {
  for (const text of ["https://me:hunter2@localhost:1", "dns:///me:hunter2,x@localhost:1", "localhost:1?token=hunter2"])
    assert.throws(
      () => endpointOf({ addresses: text.split(",") }),
      (error) => error instanceof AddressError && !error.message.includes("hunter2"),
    );
  assert(endpointOf({ address: "unix:/run/user@1/socket" }).isDirect);
});

test("an address of this machine is recognized in each form that grpc-js takes", () => {
  for (const address of [
    ...["127.0.0.1:7420", "127.9.8.7:1", "127.1:7420", "[::1]:7420", "[::ffff:127.0.0.1]:7420"],
    ...["localhost:7420", "LOCALHOST:7420", "localhost.:7420", "a.localhost:7420", "dns:localhost:7420"],
    ...["dns:///localhost:7420", "dns://10.0.0.1/localhost:7420", "ipv4:127.0.0.1:7420,127.0.0.1:7421"],
    ...["ipv6:[::1]:7420", "unix:/run/safefile.sock", "unix:///run/safefile.sock", "unix:safefile.sock"],
  ]) {
    assert.equal(readAddress(address, false).isLocal, true, address);
  }
  for (const address of [
    ...["10.0.0.1:7420", "128.0.0.1:1", "[2001:db8::1]:7420", "localhost.example:7420", "my_service:7420"],
    ...["127.example:7420", "ipv4:10.0.0.1:7420,10.0.0.2:7420", "dns:///files.example:7420"],
  ]) {
    assert.equal(readAddress(address, false).isLocal, false, address);
  }
  // With TLS the port may be left out, since it has a default port.
  assert.equal(readAddress("files.example", true).isLocal, false);
});
