import { createHmac, randomBytes } from "node:crypto";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { text } from "node:stream/consumers";
import type { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";

/** A receiver that answers with `status` when both of its secrets have signed, and the settings that lead to it. */
export async function startReceiver(cleanup: Cleanup) {
  const keys = [randomBytes(32), randomBytes(24)];
  const file = path.join(await tempDir(cleanup), "secret");
  await writeFile(file, `\ufeff${keys.map((key) => `whsec_${key.toString("base64")}\r\n`).join("")}`);
  const requests: { id: string; url: string; status: number; what: string; message: string }[] = [];
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => "");
    if (body === "") return;
    const { "webhook-id": id, "webhook-timestamp": time, "webhook-signature": signature } = request.headers;
    const expected = keys.map(
      (key) => `v1,${createHmac("sha256", key).update(`${id}.${time}.${body}`).digest("base64")}`,
    );
    const isSigned = signature === expected.join(" ") && Math.abs(Date.now() / 1000 - Number(time)) < 300;
    const status = isSigned ? receiver.status : 401;
    const { type, data } = JSON.parse(body);
    const what = `${type} ${data.kind} ${data.path}`.trim();
    requests.push({ id: String(id), url: request.url!, status, what, message: data.message });
    response.writeHead(status, { location: "/elsewhere" }).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  cleanup.defer(() => server.close().closeAllConnections());
  const env = {
    SAFEFILE_WEBHOOK_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}/canary-token`,
    SAFEFILE_WEBHOOK_SECRET_FILE: file,
    SAFEFILE_WEBHOOK_RETRY_MS: "20",
    SAFEFILE_WATCH_POLL_MS: "50",
    SAFEFILE_HEARTBEAT_MS: "200",
  };
  const receiver = { status: 204, requests, env, taken: () => requests.filter(({ status }) => status === 204) };
  return receiver;
}
