import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { until } from "../support/eventually.js";

for (const scheme of ["", "ipv4:"])
  test(`a client of ${scheme}IP that is closed right after its first call leaves no connection`, async (t) => {
    let [opened, closed] = [0, 0];
    const server = createServer().on("session", (session) => {
      opened += 1;
      session.on("close", () => closed++);
      t.after(() => session.destroy());
    });
    t.after(() => server.close());
    await once(server.listen(0, "127.0.0.1"), "listening");
    const address = `${scheme}127.0.0.1:${(server.address() as AddressInfo).port}`;
    const client = new SafefileClient({ address });
    const call = client.stat("a").catch(() => undefined);
    client.close();
    await call;
    // The lookup of the address was under way, so grpc-js still connects.
    await until(() => opened > 0 && closed === opened, 30_000);
  });
