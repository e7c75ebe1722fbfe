import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { SafefileClient } from "@safefile/client";
import { Documents } from "./documents.js";

// All requests share this client.
const documents = new Documents(await SafefileClient.fromEnvironment());
const server = createServer(documents.serve).listen(Number(process.env.PORT ?? 0), "127.0.0.1", () => {
  console.log(`listening on http://127.0.0.1:${(server.address() as AddressInfo).port}`);
});
